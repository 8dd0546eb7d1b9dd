// Text formatting shared by the HTML and terminal reports.
import { percentile } from '../../../../bench/statistics.ts'
import type { RoundResult } from '../round.ts'
import { bucketsOf } from './series.ts'

export function titleOf({ plan: { size, network, seed }, lastedMs }: RoundResult): string {
  const where = network === 'proxies' ? 'through proxies' : 'in network namespaces'
  return `${size} members ${where}, ${Math.round(lastedMs / 1000)} s, seed ${seed}`
}

export function membersOf({ plan: { size } }: RoundResult): readonly string[] {
  return Array.from({ length: size }, (_, position) => `n${position + 1}`)
}

export function verdictOf(violations: readonly string[]): string {
  return violations.length === 0 ? 'clean' : `${violations.length} ${violations.length === 1 ? 'breach' : 'breaches'}`
}

export function countsOf(round: RoundResult): string {
  const { answers, grants, lost, cancellations, leaders, failedKeyCalls, stuckKeys } = round.stats
  const byKind = [...grants].map(([kind, count]) => `${count} to ${kind}`).join(', ')
  const released = bucketsOf(round, 1).flatMap(({ releasesMs }) => releasesMs)
  const times = [0.5, 0.99].map((share) => secondsOf(percentile(released, share)))
  return [
    `${answers} answers`,
    `grants: ${byKind || 'none'}`,
    `${lost} ended before they were released`,
    `${cancellations} requests canceled`,
    `Redis clients without retries: ${failedKeyCalls} failed calls, ${stuckKeys} stuck keys`,
    `${leaders} terms with a leader`,
    ...(released.length === 0 ? [] : [`releases took ${times[0]} in the median, ${times[1]} at the 99th percentile`]),
  ].join('; ')
}

/** Formats fault counts such as `3 x a member is killed`, most frequent first. */
export function faultsOf({ stats: { faults } }: RoundResult): readonly string[] {
  return [...faults].toSorted(([, a], [, b]) => b - a).map(([name, count]) => `${count} x ${name}`)
}

/** Formats a duration as `3.2 s` or `10 ms`. */
export function secondsOf(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${Number((ms / 1000).toFixed(1))} s`
}
