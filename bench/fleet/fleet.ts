// `npm run bench -- fleet` runs each client library in many processes at once, beside the libraries of the same language
// for ZooKeeper and etcd. Each process has one client with all endpoints and default settings, and each caller has its
// own lock. Each `--build` runs with its own client libraries.
//
// The clusters run throughout. The languages run one after another, and the fleets of a language keep their processes for
// all rounds. In its turn, a fleet warms up again and then runs all loads.
import type { Access } from '../access-cluster.ts'
import { thisBuild } from '../builds.ts'
import { installDrivers, javaLibraries, libraries, nodeLibraries, withBuilds } from '../peers/driver-process.ts'
import { rewarming } from '../peers/loads.ts'
import type { Language } from '../peers/programs.ts'
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { clusterNameOf, isPeer, startCluster } from './clusters.ts'
import type { Cluster, Subject } from './clusters.ts'
import { Fleet } from './processes.ts'
import type { FleetLoad } from './processes.ts'

interface Load {
  readonly name: string
  /** The caption of its published table. */
  readonly title: string
  readonly callers: number
  readonly isPaced: boolean
}

interface Trial {
  readonly subject: Subject
  readonly fleet: Fleet
}

/** The figures of one load in one round. */
interface Sample {
  readonly subject: Subject
  readonly load: Load
  readonly figures: Figures
}

const mostCallers = 4
export const loads: readonly Load[] = [
  { name: 'C = 4', title: 'With four callers in each process', callers: mostCallers, isPaced: false },
  { name: 'C = 1', title: 'With one caller in each process', callers: 1, isPaced: false },
  { name: 'paced', title: 'At a fixed rate', callers: mostCallers, isPaced: true },
]

/** The pairs per second of a paced fleet. The slowest library of the language must be able to sustain far more. */
const pacedRates: Readonly<Record<Language, number>> = { 'Node.js': 150, Python: 300, Go: 500, Java: 400 }
/** A paced load lasts this many samples, because it has few pairs for a 99th percentile. */
const pacedSamples = 2
/** The warm-up of each fleet, as a multiple of one sample. */
const fleetWarmUpSamples: Readonly<Record<Language, number>> = { 'Node.js': 10, Python: 1, Go: 1, Java: 10 }
/** The warm-up of each cluster, as a multiple of one sample. ZooKeeper's JVMs compile their code late. */
const clusterWarmUpSamples = { zooKeeper: 20, others: 4 }
/** The time that a fleet may take to start, for each of its processes. */
const startSecondsPerProcess = 3

export async function measureFleet(settings: Settings, collector: Collector): Promise<void> {
  const subjects = subjectsOf(settings)
  installDrivers(subjects)
  await using running = new AsyncDisposableStack()
  const clusters = new Map<string, Cluster | null>()
  for (const subject of subjects) {
    if (clusters.has(clusterNameOf(subject))) continue
    const cluster = running.use(await startCluster(subject))
    clusters.set(clusterNameOf(subject), cluster)
    if (cluster !== null) await warmUpCluster({ subject, cluster }, settings, collector)
  }
  for (const ofLanguage of Map.groupBy(subjects, ({ language }) => language).values()) {
    using fleets = new DisposableStack()
    const trials: Trial[] = []
    for (const subject of ofLanguage) {
      const cluster = clusters.get(clusterNameOf(subject))
      if (!cluster) continue
      const trial = { subject, fleet: fleets.use(new Fleet(subject, cluster, settings.processes)) }
      if (await warmUpFleet(trial, settings, collector)) trials.push(trial)
    }
    for (let round = 0; round < settings.rounds; round++) {
      const samples: Sample[] = []
      // A system may still be flushing or compacting when the next one is measured, so every other round runs backward.
      for (const trial of round % 2 === 0 ? trials : trials.toReversed())
        samples.push(...(await takeTurn(trial, settings, collector)))
      for (const ofLoad of Map.groupBy(samples, ({ load }) => load).values()) addRound(ofLoad, collector)
    }
  }
}

function subjectsOf({ builds, isWanted }: Settings): readonly Subject[] {
  return withBuilds([...nodeLibraries, ...libraries, ...javaLibraries], builds)
    .flatMap((library) => {
      const accesses: readonly Access[] = isPeer(library) ? ['plaintext'] : ['plaintext', 'TLS and keys']
      return accesses.map((access) => ({ ...library, access }))
    })
    .filter((subject) => loads.some((load) => isWanted(nameOf(subject, load.name))))
}

/** Uses one Node.js process, so that the warm-up does not depend on the selected languages. */
async function warmUpCluster(
  { subject, cluster }: { subject: Subject; cluster: Cluster },
  { loadSeconds }: Settings,
  collector: Collector,
): Promise<void> {
  const library = withBuilds(nodeLibraries, [subject.build]).find(({ system }) => system === subject.system)
  if (library === undefined) throw new Error(`${subject.system} has no library for Node.js`)
  const samples = subject.system === 'ZooKeeper' ? clusterWarmUpSamples.zooKeeper : clusterWarmUpSamples.others
  const seconds = samples * loadSeconds
  using fleet = new Fleet(library, cluster, 1)
  await collector.sample(`warm-up, ${clusterNameOf(subject)}`, seconds, () =>
    fleet.run({ callers: rewarming.clients, seconds }),
  )
}

/** Returns whether the fleet works. */
async function warmUpFleet(
  { subject, fleet }: Trial,
  { loadSeconds, processes }: Settings,
  collector: Collector,
): Promise<boolean> {
  const seconds = fleetWarmUpSamples[subject.language] * loadSeconds
  const result = await collector.sample(
    nameOf(subject, 'warm-up'),
    seconds + processes * startSecondsPerProcess,
    async () => {
      // One pair of each caller shows that all processes have started and connected.
      await fleet.run({ callers: mostCallers, seconds: 0 })
      return fleet.run({ callers: mostCallers, seconds })
    },
  )
  return result !== null
}

async function takeTurn({ subject, fleet }: Trial, settings: Settings, collector: Collector): Promise<Sample[]> {
  const run = (name: string, load: FleetLoad) =>
    collector.sample(nameOf(subject, name), load.seconds, () => fleet.run(load))
  await run('warm-up', { callers: mostCallers, seconds: rewarming.seconds })
  const samples: Sample[] = []
  for (const load of loads.filter(({ name }) => settings.isWanted(nameOf(subject, name)))) {
    const timing = load.isPaced
      ? { seconds: pacedSamples * settings.loadSeconds, pairsPerSecond: pacedRates[subject.language] }
      : { seconds: settings.loadSeconds }
    const result = await run(load.name, { callers: load.callers, ...timing })
    if (result !== null) samples.push({ subject, load, figures: result.figures })
  }
  return samples
}

/** Adds the samples of one load, with their ratios to the best peer, and to the same client of each other build. */
function addRound(samples: readonly Sample[], collector: Collector): void {
  const peers = samples.filter(({ subject }) => isPeer(subject))
  for (const sample of samples) {
    const { subject, load, figures } = sample
    const otherBuilds = samples.filter(
      (other) =>
        subject.build === thisBuild && other.subject.build !== thisBuild && isSameClient(subject, other.subject),
    )
    collector.add(nameOf(subject, load.name), { ...figures, ...ratioOf(sample, 'best peer', peers) })
    for (const other of otherBuilds)
      collector.add(nameOf(subject, load.name), ratioOf(sample, other.subject.system, [other]))
  }
}

function isSameClient(one: Subject, other: Subject): boolean {
  return one.label === other.label && one.access === other.access
}

/** Compares the throughput with the highest of the baselines, or the p99 of a paced load with the lowest. */
function ratioOf(sample: Sample, baselineName: string, baselines: readonly Sample[]): Figures {
  if (baselines.length === 0) return {}
  const { isPaced } = sample.load
  const valueOf = ({ figures }: Sample): number => figures[isPaced ? 'p99' : 'pairs']?.[0] ?? NaN
  const values = baselines.map(valueOf)
  return isPaced
    ? { [`p99 ratio to ${baselineName}`]: [valueOf(sample) / Math.min(...values), ''] }
    : { [`ratio to ${baselineName}`]: [valueOf(sample) / Math.max(...values), ''] }
}

function nameOf({ language, system, label, access }: Subject, load: string): string {
  return [language, load, system, label, access].join(', ')
}
