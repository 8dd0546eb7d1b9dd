// Computes a round's statistics, for the report and to decide whether it had enough activity to be conclusive.
import type { TimedRecord } from '../clients/records.ts'
import { leaderLane } from '../leader-watch.ts'
import type { Span } from '../timeline.ts'

export interface RoundStats {
  /** The number of calls with a known outcome. */
  readonly answers: number
  /** The number of grants for each kind of client. */
  readonly grants: ReadonlyMap<string, number>
  /** Grants that ended before their clients released them. */
  readonly lost: number
  /** Cancellations that a node acknowledged. */
  readonly cancellations: number
  /** Of Redis clients that never retry. Crashes and partitions cause both, as they do on Redis. */
  readonly failedKeyCalls: number
  readonly stuckKeys: number
  /** Terms in which a leader was observed. */
  readonly leaders: number
  /** The number of injections of each fault, including faults that never occurred. */
  readonly faults: ReadonlyMap<string, number>
}

/** The minimum activity for a round to be conclusive. */
const atLeast = {
  grants: { bare: 100, library: 20, run: 3, python: 10, redis: 20 },
  leaders: 3,
  lost: 1,
  cancellations: 10,
  faults: 1,
} as const

export function statsOf(
  records: readonly TimedRecord[],
  spans: readonly Span[],
  faultNames: readonly string[],
): RoundStats {
  const faults = new Map(faultNames.map((name) => [name, 0]))
  for (const { what } of spans) if (faults.has(what)) faults.set(what, (faults.get(what) ?? 0) + 1)
  return {
    answers: records.filter(isResponse).length,
    grants: grantsIn(records),
    lost: records.filter(({ kind }) => kind === 'over').length,
    cancellations: records.filter(({ kind }) => kind === 'canceled').length,
    failedKeyCalls: records.filter(({ kind }) => kind === 'failedKeyCall').length,
    stuckKeys: records.filter(({ kind }) => kind === 'stuckKey').length,
    leaders: spans.filter(({ lane }) => lane === leaderLane).length,
    faults,
  }
}

export function isResponse({ kind }: TimedRecord): boolean {
  return ['granted', 'refused', 'canceled', 'released', 'read', 'checked', 'over'].includes(kind)
}

/** Describes each kind of activity that fell short of its minimum. */
export function shortfallsIn({ grants, lost, cancellations, leaders, faults }: RoundStats): readonly string[] {
  const counted: readonly (readonly [what: string, count: number, least: number])[] = [
    ...Object.entries(atLeast.grants).map(
      ([kind, least]) => [`grants to clients of the kind ${kind}`, grants.get(kind) ?? 0, least] as const,
    ),
    ['locks lost by their holders', lost, atLeast.lost],
    ['acknowledged cancellations', cancellations, atLeast.cancellations],
    ['terms with a leader', leaders, atLeast.leaders],
    ...[...faults].map(([name, count]) => [`x "${name}"`, count, atLeast.faults] as const),
  ]
  return counted
    .filter(([, count, least]) => count < least)
    .map(([what, count, least]) => `too little has happened: ${count} ${what}, at least ${least} needed`)
}

/** Counts grants by kind of client. Client names have the form `side-kind-task`. */
function grantsIn(records: readonly TimedRecord[]): ReadonlyMap<string, number> {
  const grants = new Map<string, number>()
  for (const { kind, client } of records) {
    const [, kindOfClient = ''] = client.split('-')
    if (kind === 'granted' || kind === 'heldKey') grants.set(kindOfClient, (grants.get(kindOfClient) ?? 0) + 1)
  }
  return grants
}
