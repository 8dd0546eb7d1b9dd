// Decides where the tokens and session ids of a new cluster start. They start at the Unix time in microseconds. No cluster
// uses a million numbers per second, so a cluster that replaces a lost one starts above every number that was issued.
//
// The members' clocks differ, so each takes the time from the initial members' disk ids, which all of them know. The
// result is part of the bootstrap record, and so of the cluster id: members that disagree cannot bootstrap together.
//
// A release below `since.clockCounters` always starts at 1. So the counters start from the clock only if every initial
// member offers that in its handshake. The offer and the result travel among the limits, which every release can decode.
import { asDiskId, asSequence, asToken } from '../../base/ids.ts'
import type { BootstrapRecord, InitialMember } from '../../codec/bootstrap-record.ts'
import { firstCounterKey } from '../../codec/bootstrap-record.ts'
import { initialCounters } from '../../lockfsm/state/state.ts'
import type { FirstCounters } from '../../lockfsm/state/state.ts'
import type { Host } from '../host/host.ts'

type Limits = BootstrapRecord['limits']

/** Clock values above this, in microseconds, are ignored, so that a clock a century off cannot exhaust the counters. */
export const clockMax = Number.MAX_SAFE_INTEGER / 2
/** No cluster was bootstrapped before this time. An earlier timestamp means that the clock was not set. */
export const clockMin = 1000 * Date.UTC(2026, 0)

/** A bootstrap logs a warning if it takes longer than this. */
const slowBootstrapMs = 60_000

/** An older release copies this key from the first member into its record, so in a record it means nothing. */
const offerKey = 'offersClockCounters'

/** The limits with which a member offers to start the counters from the clock. */
export function withClockOffer(limits: Limits): Limits {
  return { ...limits, [offerKey]: 1 }
}

export function hasClockOffer(limits: Limits): boolean {
  return offerKey in limits
}

/** The limits for the record of a cluster whose counters start from the clock. */
export function withFirstCounter(limits: Limits, initialMembers: readonly InitialMember[]): Limits {
  const times = initialMembers.map(diskMicros).filter((time) => time <= clockMax)
  return { ...limits, [firstCounterKey]: Math.max(1, ...times) }
}

/** Whether the cluster started its counters from the clock, without a backup. */
export function startsFromClock({ limits }: Pick<BootstrapRecord, 'limits'>): boolean {
  return firstCounterKey in limits
}

/** The initial counters of the cluster with this bootstrap record. */
export function firstCounters({ restored, limits }: Pick<BootstrapRecord, 'restored' | 'limits'>): FirstCounters {
  if (restored !== null) return { token: restored.firstToken, sequence: restored.firstSequence }
  const first = limits[firstCounterKey]
  return first === undefined ? initialCounters : { token: asToken(first), sequence: asSequence(first) }
}

/** The latest timestamp in these members' disk ids, as Unix time in microseconds. */
export function latestDiskMicros(initialMembers: readonly Pick<InitialMember, 'diskId'>[]): number {
  return Math.max(...initialMembers.map(diskMicros))
}

function diskMicros({ diskId }: Pick<InitialMember, 'diskId'>): number {
  return 1000 * Number.parseInt(diskId.slice(0, 12), 16)
}

/** Warns if an earlier cluster may have issued higher tokens. The initial counters can no longer be increased. */
export function reportLowCounters(host: Host, record: BootstrapRecord): void {
  const cause = whyCountersMayBeLow(host, record)
  if (cause === null) return
  host.report({
    level: 'warn',
    message: `${cause}. In that case, stop all nodes, empty their data directories and start them again`,
    details: { firstToken: firstCounters(record).token },
  })
}

function whyCountersMayBeLow(host: Host, record: BootstrapRecord): string | null {
  const risk = 'If this cluster replaces another one, that may have issued higher tokens'
  if (record.restored === null && !startsFromClock(record))
    return `fencing tokens start at 1, because an initial member runs an older release. ${risk}`
  if (record.restored === null && firstCounters(record).token < clockMin)
    return `fencing tokens start from the clock, but no initial member has the correct date. ${risk}`
  const now = diskMicros({ diskId: asDiskId(host.newDiskId()) })
  if (now - latestDiskMicros(record.members) < 1000 * slowBootstrapMs) return null
  return (
    'bootstrapping this cluster took a long time. If another cluster was started for the same locks meanwhile, it ' +
    'may have issued higher tokens'
  )
}
