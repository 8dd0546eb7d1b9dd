// Prints a round as a text timeline, with a row for each member, each fault injector, and the client responses.
import { percentile } from '../../../../bench/statistics.ts'
import { leaderLane } from '../leader-watch.ts'
import type { RoundResult } from '../round.ts'
import type { Span } from '../timeline.ts'
import { bucketsOf } from './series.ts'
import { countsOf, faultsOf, membersOf, titleOf, verdictOf } from './format.ts'

const columns = 100
const labelWidth = 13
const heights = '▁▂▃▄▅▆▇█'
/** Print only this many violations, because one bug usually causes many. */
const violationsMax = 20
const legend = '━ leads  ─ up  z stopped  x started again  = a fault is under way'

export function textOf(round: RoundResult): string {
  const { spans, lastedMs, injectors, violations } = round
  const columnMs = lastedMs / columns
  /** Spans that overlap the column. */
  const during = (column: number): readonly Span[] =>
    spans.filter(({ from, until }) => from < (column + 1) * columnMs && until > column * columnMs)
  const row = (label: string, mark: (column: number) => string): string => {
    const marks = Array.from({ length: columns }, (_, column) => mark(column))
    return `  ${label.padEnd(labelWidth)}${marks.join('')}`.trimEnd()
  }
  const parts = bucketsOf(round, columns)
  const rates = parts.map(({ answersPerSecond }) => answersPerSecond)
  const times = parts.map(({ releasesMs }) => Math.log(percentile(releasesMs, 0.5)))
  return [
    `${titleOf(round)}: ${verdictOf(violations)}`,
    ...membersOf(round).map((id) => row(id, (column) => memberMark(id, during(column)))),
    ...injectors.map((injector) =>
      row(injector, (column) => (during(column).some(({ lane }) => lane === injector) ? '=' : ' ')),
    ),
    row('answers', heightsOf(rates)),
    row('release time', heightsOf(times)),
    `  ${legend}`,
    `  ${countsOf(round)}`,
    `  ${faultsOf(round).join(', ')}`,
    ...violations.slice(0, violationsMax).map((breach) => `  BREACH: ${breach}`),
    ...(violations.length > violationsMax ? [`  and ${violations.length - violationsMax} more`] : []),
  ].join('\n')
}

function memberMark(id: string, spans: readonly Span[]): string {
  const ofMember = spans.filter(({ lane }) => lane === id)
  if (ofMember.some(({ what }) => what === 'stopped')) return 'z'
  if (ofMember.length > 1) return 'x'
  if (spans.some(({ lane, what }) => lane === leaderLane && what === id)) return '━'
  return ofMember.length > 0 ? '─' : ' '
}

/** Scales each value between the minimum and the maximum; blank where there is none. */
function heightsOf(values: readonly number[]): (column: number) => string {
  const known = values.filter(Number.isFinite)
  const least = Math.min(...known)
  const greatest = Math.max(...known)
  return (column) => {
    const share = ((values[column] ?? NaN) - least) / (greatest - least || 1)
    return heights[Math.round(share * (heights.length - 1))] ?? ' '
  }
}
