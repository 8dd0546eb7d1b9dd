// `npm run bench -- access` measures each client's throughput with TLS and access keys, as a ratio to plaintext in the
// same round. The method is that of peers/languages.ts, but each client gets new clusters, and keeps one process for each
// of them, so that its connections are open and its code is compiled. Each `--build` runs with its own client libraries.
import { startAccessCluster } from './access-cluster.ts'
import type { Access, AccessCluster } from './access-cluster.ts'
import type { Build } from './builds.ts'
import { inTurn } from './peers/contenders.ts'
import { DriverProcess, holdfastLibraries, javaLibraries, nodeLibrary } from './peers/driver-process.ts'
import type { Library } from './peers/driver-process.ts'
import { installProgram } from './peers/programs.ts'
import { measureDriver } from './peers/languages.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'

interface Variant {
  readonly access: Access
  readonly build: Build
}

interface Trial extends Variant {
  readonly cluster: AccessCluster
  readonly driver: DriverProcess
}

const clients = [nodeLibrary, ...holdfastLibraries, ...javaLibraries].filter(({ system }) => system === 'Holdfast')
/** The warm-up with 64 callers, as a multiple of one sample. A JVM compiles its TLS code late. */
const warmUpSamples = { 'Node.js': 8, Python: 8, Go: 8, Java: 30 }

export async function measureAccess(settings: Settings, collector: Collector): Promise<void> {
  for (const library of clients) {
    const loads = [1, 64].filter((callers) => settings.isWanted(nameOf(library, callers)))
    if (loads.length === 0) continue
    for (const build of settings.builds) installProgram({ kind: 'driver', language: library.language }, build)
    const trials: Trial[] = []
    try {
      for (const variant of variantsOf(library, settings.builds)) trials.push(await startTrial(library, variant))
      const seconds = warmUpSamples[library.language] * settings.loadSeconds
      for (const { driver } of trials) await driver.run({ callers: 64, prefix: 'bench', isContended: false, seconds })
      for (const callers of loads) await compare({ library, trials, callers }, settings, collector)
    } finally {
      for (const { driver, cluster } of trials) {
        driver[Symbol.dispose]()
        await cluster[Symbol.asyncDispose]()
      }
    }
  }
}

/** The fastest client also runs without keys, which shows what access control costs the nodes. */
function variantsOf(library: Library, builds: readonly Build[]): readonly Variant[] {
  const accesses: readonly Access[] =
    library === nodeLibrary ? ['plaintext', 'TLS', 'TLS and keys'] : ['plaintext', 'TLS and keys']
  return accesses.flatMap((access) => builds.map((build) => ({ access, build })))
}

async function startTrial(library: Library, { access, build }: Variant): Promise<Trial> {
  const cluster = await startAccessCluster(access, build)
  const { endpoint } = await cluster.leader()
  const driver = new DriverProcess(library, [endpoint], { build, variables: cluster.variables })
  return { access, build, cluster, driver }
}

async function compare(
  { library, trials, callers }: { library: Library; trials: readonly Trial[]; callers: number },
  { rounds, loadSeconds: seconds, builds: [, otherBuild] }: Settings,
  collector: Collector,
): Promise<void> {
  const loadOf = ({ access, build }: Variant): string => `${nameOf(library, callers)}, ${access}, ${build.name}`
  for (let round = 0; round < rounds; round++) {
    const results = await inTurn(trials, round, (trial) =>
      collector.sample(loadOf(trial), seconds, () =>
        measureDriver(trial.driver, trial.cluster, { callers, isContended: false, seconds }, 'bench/'),
      ),
    )
    const figuresOf = (variant: Variant): Figures => results.find(({ load }) => load === loadOf(variant))?.figures ?? {}
    for (const trial of trials) {
      const figures = figuresOf(trial)
      collector.add(loadOf(trial), {
        ...figures,
        ...ratioOf(figures, 'plaintext', figuresOf({ ...trial, access: 'plaintext' })),
        ...(otherBuild && ratioOf(figures, otherBuild.name, figuresOf({ ...trial, build: otherBuild }))),
      })
    }
  }
}

/** Returns no figure if one of the samples has failed. */
function ratioOf({ pairs }: Figures, baselineName: string, { pairs: baseline }: Figures): Figures {
  return pairs && baseline ? { [`ratio to ${baselineName}`]: [pairs[0] / baseline[0], ''] } : {}
}

function nameOf({ label }: Library, callers: number): string {
  return `${label}, C = ${callers}`
}
