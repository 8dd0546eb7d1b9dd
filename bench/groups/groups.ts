// `npm run bench -- groups` measures group membership in each client: joining and views beside etcd's Go client and
// Curator (membership.ts), and rejoining after an outage (rejoin.ts). It drives the adapters of ../reactions.
import { thisBuild } from '../builds.ts'
import { inTurn } from '../peers/contenders.ts'
import { installMissing } from '../peers/packages.ts'
import type { ReplicatedSystem } from '../peers/system.ts'
import { contenders, kazooLabel, nodeLabel, subjects } from '../reactions/subjects.ts'
import type { Subject } from '../reactions/subjects.ts'
import type { Collector, Report } from '../report.ts'
import type { Settings } from '../settings.ts'
import { tableOf } from '../table.ts'
import { measureMembership, startGroup } from './membership.ts'
import { measureRejoin } from './rejoin.ts'

const smallGroup = 10
const rejoinCase = 'Rejoin'
/** Each step of a sample has a shorter timeout, after which the sample ends its processes. */
const sampleSeconds = 300

interface Row {
  readonly load: string
  readonly subject: Subject
}

export async function measureGroups(settings: Settings, collector: Collector): Promise<void> {
  const { locks, sessions, isWanted } = settings
  const rowsOf = (name: string, size: number, libraries: readonly Subject[]): Row[] =>
    libraries
      .map((subject) => ({ load: `${name}, ${size.toLocaleString('en-US')} members, ${nameOf(subject)}`, subject }))
      .filter(({ load }) => isWanted(load))
  const libraries = subjects.filter(({ label }) => label !== kazooLabel)
  const ownClients = subjects.filter(({ system }) => system === thisBuild.name)
  const groups = new Map([smallGroup, locks].map((size) => [size, rowsOf('Group', size, libraries)]))
  const rejoins = rowsOf(rejoinCase, sessions, ownClients)

  const installed = await install([...groups.values(), rejoins].flat(), collector)
  const isInstalled = ({ subject }: Row): boolean => installed.has(subject)
  for (const [size, rows] of groups) await compareMembership(rows.filter(isInstalled), { size, settings, collector })
  for (let round = 0; round < settings.rounds; round++) {
    const results = await inTurn(rejoins.filter(isInstalled), round, ({ load, subject }) =>
      collector.sample(load, sampleSeconds, () => measureRejoin(subject, sessions)),
    )
    collector.addRound(results, { figure: 'from quorum', baseline: nodeLabel })
  }
}

/** The two cases have different figures, so each gets its own table. */
export function printGroups(report: Report): void {
  const cases = Map.groupBy(report.figures, ({ load }) => load.startsWith(rejoinCase))
  for (const figures of cases.values())
    console.log(`\n${tableOf({ ...report, figures }, ['Case', 'Size', 'System', 'Client'])}`)
}

function nameOf({ system, label }: Subject): string {
  return `${system}, ${label}`
}

/** Returns the libraries that can be measured. A failed installation is reported like a failed sample. */
async function install(rows: readonly Row[], collector: Collector): Promise<ReadonlySet<Subject>> {
  const wanted = [...new Set(rows.map(({ subject }) => subject))]
  const systems = installMissing(contenders.filter(({ name }) => wanted.some(({ system }) => system === name)))
  const installed = new Set<Subject>()
  for (const subject of wanted.filter(({ system }) => systems.some(({ name }) => name === system)))
    await collector.sample(`Install, ${nameOf(subject)}`, sampleSeconds, async () => {
      subject.install()
      installed.add(subject)
      return {}
    })
  return installed
}

/** Each system keeps one cluster with a group of `size` for all rounds. */
async function compareMembership(
  rows: readonly Row[],
  { size, settings, collector }: { size: number; settings: Settings; collector: Collector },
): Promise<void> {
  await using clusters = new AsyncDisposableStack()
  const trials: (Row & { readonly system: ReplicatedSystem })[] = []
  for (const contender of contenders) {
    const ownRows = rows.filter(({ subject }) => subject.system === contender.name)
    if (ownRows.length === 0) continue
    await collector.sample(`Fill, ${size} members, ${contender.name}`, sampleSeconds, async () => {
      const system = clusters.use(await startGroup(contender, size))
      trials.push(...ownRows.map((row) => ({ ...row, system })))
      return {}
    })
  }
  for (let round = 0; round < settings.rounds; round++) {
    const results = await inTurn(trials, round, ({ load, subject, system }) =>
      collector.sample(load, sampleSeconds, () =>
        measureMembership(subject, { system, size, seconds: settings.loadSeconds }),
      ),
    )
    collector.addRound(results, { figure: 'change', baseline: 'etcd' })
  }
}
