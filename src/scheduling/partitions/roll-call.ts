// Finds out which members are alive, long before the sessions of crashed members expire.
//
// A member starts a roll call by publishing a higher round, and every other member answers by publishing that round
// too. The caller closes the roll call when all have answered, or after a timeout. A member whose round is below the
// latest closed one is unresponsive until it answers. Only the caller uses a clock, so all workers reach the same verdict.
//
// A member calls the roll when it joins, and when a partition stays unclaimed. A settled group sends nothing.
import { isUnresponsive } from '../../base/partition-groups.ts'
import type { MemberStatus } from '../../base/partition-groups.ts'
import type { Snapshot } from './group.ts'
import type { Plan } from './plan.ts'

/** How long members have to answer. A process that crashes sooner after a restart never gets a partition. */
const rollCallTimeoutMs = 3000
/** How long a partition may stay unclaimed before the other members call the roll. */
const unclaimedMaxMs = 2000

/** One member's part in the roll calls. All times are on that member's clock. */
export interface RollCall {
  readonly round: number
  readonly closedRound: number
  readonly status: Exclude<MemberStatus, 'standby'>
  /** The round of the roll call that this member has started and not closed. */
  readonly openRound: number | null
  /** When that roll call times out. The timeout starts when the call is visible to the group. */
  readonly closesAt: number | null
  readonly probationEndsAt: number | null
  /** When the member calls the roll, if a partition is still unclaimed then. */
  readonly callsAt: number | null
}

export const noRollCall: RollCall = {
  ...{ round: 0, closedRound: 0, status: 'joining' },
  ...{ openRound: null, closesAt: null, probationEndsAt: null, callsAt: null },
}

/** Starts a roll call, unless the member has one open. */
export function callRoll(roll: RollCall, state: Snapshot): RollCall {
  if (roll.openRound !== null) return roll
  const round = latestRound(roll, state) + 1
  return { ...roll, round, openRound: round }
}

interface Situation {
  /** The round in the member's published record. */
  readonly ownRound: number
  readonly now: number
  /** How long probation lasts. By then, the sessions of members that had crashed have expired. */
  readonly probationMs: number
}

/** Answers the roll calls of other members, and closes the member's own. */
export function updateRollCall(before: RollCall, state: Snapshot, { ownRound, now, probationMs }: Situation): RollCall {
  const isTrusted = now >= (before.probationEndsAt ?? Infinity)
  const answered = { ...before, round: latestRound(before, state) }
  const roll: RollCall = isTrusted ? { ...answered, status: 'active', probationEndsAt: null } : answered
  const { openRound, status } = roll
  if (openRound === null || ownRound < openRound) return roll
  const isComplete = !state.members.some((member) => isUnresponsive(member, openRound))
  const closesAt = roll.closesAt ?? now + rollCallTimeoutMs
  if (!isComplete && now < closesAt) return { ...roll, closesAt }
  const closed = { ...roll, closedRound: openRound, openRound: null, closesAt: null }
  if (status !== 'joining') return closed
  if (isComplete) return { ...closed, status: 'active' }
  return { ...closed, status: 'probation', probationEndsAt: now + probationMs }
}

/** The members that do not even queue for one of their partitions. */
export function neglectingMembers(plan: Plan, { holders, queues }: Snapshot): readonly string[] {
  const isUnclaimed = (name: string): boolean => !holders.has(name) && !queues.has(name)
  return [...plan].flatMap(([session, names]) => (names.some(isUnclaimed) ? session : []))
}

/** Calls the roll if another member keeps neglecting a partition. Its partitions then go to the responsive members. */
export function watchForUnclaimed(
  roll: RollCall,
  state: Snapshot,
  { isNeglected, now }: { readonly isNeglected: boolean; readonly now: number },
): RollCall {
  if (!isNeglected) return { ...roll, callsAt: null }
  const callsAt = roll.callsAt ?? now + unclaimedMaxMs
  return now < callsAt ? { ...roll, callsAt } : { ...callRoll(roll, state), callsAt: now + unclaimedMaxMs }
}

function latestRound(roll: RollCall, { members, closedRound }: Snapshot): number {
  return Math.max(roll.round, closedRound, ...members.map(({ round }) => round))
}
