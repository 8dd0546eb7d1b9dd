// Defines the generated blocks of bench/README.md. A block stands between `<!-- NAME -->` and `<!-- /NAME -->`.
import { isOfOtherBuild } from './builds.ts'
import { loads as fleetLoads } from './fleet/fleet.ts'
import { pairsPerSecond, relayLoad } from './peers/deployment.ts'
import { idleWarmUpLoad } from './peers/footprint.ts'
import { byLockClient } from './peers/holdfast.ts'
import type { Measurement, Report } from './report.ts'
import { rounded, tableOf } from './table.ts'

/** The benchmarks that are published, in the order in which they run. */
export const sections = [
  'peers',
  'languages',
  'java',
  'access',
  'fleet',
  'deployment',
  'failover',
  'slow-leader',
  'overload',
  'footprint',
  'startup',
] as const
export type Section = (typeof sections)[number]

/** Markdown, by the name of its block. */
type Blocks = Readonly<Record<string, string>>

/** Leaves out the builds that `--build` named. */
export function publishedPart(report: Report): Report {
  const figures = report.figures.filter(({ load }) => !isOfOtherBuild(load))
  if (figures.length === 0) throw new Error('it has no results')
  return { ...report, figures, failures: report.failures.filter(({ load }) => !isOfOtherBuild(load)) }
}

export function blocksOf(section: Section, report: Report): Blocks {
  const block = (...parts: readonly string[]): string => [...parts, ...notesOn(report)].join('\n\n')
  switch (section) {
    case 'peers':
      return { peers: block(throughputTable(report), costTable(report)), capacity: capacityOf(report) }
    case 'languages':
      return { languages: block(throughputTable(report)) }
    case 'java':
      return { java: block(throughputTable(report)) }
    case 'access':
      return { access: block(accessTable(report)) }
    case 'fleet':
      return { fleet: block(...fleetTables(report)) }
    case 'deployment': {
      const roundTrip = rounded(medianOf(report, relayLoad, 'round trip'))
      const table = tableOf(only(report, ['p50', 'p99', 'handover']), ['Application at', 'System'])
      return { deployment: block(`With ${pairsPerSecond} pairs/s and a round trip of ${roundTrip} ms:`, table) }
    }
    case 'failover':
      return { failover: block(tableOf(report, ['Leader failure', 'Callers'])) }
    case 'slow-leader':
      return { 'slow-leader': block(tableOf(report, ['Leader', 'System'])) }
    case 'overload':
      return { overload: block(tableOf(report, ['Burst', 'System'])) }
    case 'startup':
      return { startup: block(tableOf(only(report, ['time']), ['Measurement', 'System'])) }
    case 'footprint': {
      const figures = ['idle CPU', 'memory when empty', 'memory when filled', 'restart', 'memory after restart']
      const warmUp = `Idle CPU is measured after a warm-up of ${medianOf(report, idleWarmUpLoad, 'warm-up')} s.`
      return { footprint: block(tableOf(only(report, figures), ['System']), warmUp) }
    }
  }
}

/** Returns the page with these blocks replaced. Throws if it lacks the markers of one. */
export function withBlocks(page: string, blocks: Blocks): string {
  return Object.entries(blocks).reduce((text, [name, block]) => {
    const start = `<!-- ${name} -->`
    const end = `<!-- /${name} -->`
    const from = text.indexOf(start)
    const to = text.indexOf(end)
    if (from < 0 || to < from) throw new Error(`the page lacks the markers ${start} and ${end}`)
    return `${text.slice(0, from)}${start}\n\n${block}\n\n${text.slice(to)}`
  }, page)
}

/** Has one row per system and client, and one column per number of callers. */
function throughputTable(report: Report): string {
  const figures = only(report, ['pairs']).figures.map((measurement): Measurement => {
    const [callers = '', ...rest] = measurement.load.split(', ')
    return { ...measurement, load: rest.join(', '), figure: callers, unit: '' }
  })
  return `Pairs per second:\n\n${tableOf({ ...report, figures }, ['System', 'Client'])}`
}

function costTable(report: Report): string {
  const group = 'C = 256, '
  const figures = only(report, ['server CPU/pair', 'client CPU/pair', 'fsyncs/pair'])
    .figures.filter(({ load }) => load.startsWith(group))
    .map((measurement) => ({ ...measurement, load: measurement.load.slice(group.length) }))
  return `The cost of a pair at C = 256, summed over all servers:\n\n${tableOf({ ...report, figures }, ['System', 'Client'])}`
}

function accessTable(report: Report): string {
  const suffix = ', TLS and keys, Holdfast'
  const figures = only(report, ['pairs', 'ratio to plaintext'])
    .figures.filter(({ load }) => load.endsWith(suffix))
    .map((measurement) => ({ ...measurement, load: measurement.load.slice(0, -suffix.length) }))
  return tableOf({ ...report, figures }, ['Client', 'Callers'])
}

/** Has one table per load. */
function fleetTables(report: Report): readonly string[] {
  return fleetLoads.map(({ name, title, isPaced }) => {
    const shown = isPaced
      ? ['rate', 'p50', 'p99', 'p99 ratio to best peer']
      : ['pairs', 'ratio to best peer', 'server CPU/pair', 'client CPU/pair']
    const figures = only(report, shown).figures.flatMap((measurement) => {
      const [, load, ...row] = measurement.load.split(', ')
      return load === name ? [{ ...measurement, load: row.join(', ') }] : []
    })
    return `${title}:\n\n${tableOf({ ...report, figures }, ['System', 'Client', 'Access'])}`
  })
}

function capacityOf(report: Report): string {
  const micros = medianOf(report, `C = 256, Holdfast, ${byLockClient}`, 'busiest server CPU/pair')
  const pairs = rounded(Number((1e6 / micros).toPrecision(2)))
  return `At C = 256 through ${byLockClient}, the leader uses ${rounded(micros)} µs per pair, so one core serves about ${pairs} pairs/s.`
}

function notesOn({ at, machine, node, fileSystem, failures }: Report): readonly string[] {
  const failed = failures.map(({ load, error }) => `- ${load}: \`${error.replaceAll(/[`\s]+/g, ' ')}\``)
  return [
    `Measured on ${at.slice(0, 10)} with ${machine} and Node.js ${node}, on ${fileSystem}.`,
    ...(failed.length === 0 ? [] : [`These attempts failed and are not in the figures:\n\n${failed.join('\n')}`]),
  ]
}

function only(report: Report, figures: readonly string[]): Report {
  return { ...report, figures: report.figures.filter(({ figure }) => figures.includes(figure)) }
}

function medianOf({ figures }: Report, load: string, figure: string): number {
  const found = figures.find((measurement) => measurement.load === load && measurement.figure === figure)
  if (found === undefined) throw new Error(`it has no ${figure} for ${load}`)
  return found.spread.median
}
