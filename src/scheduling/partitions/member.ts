// One member of a group, as pure functions: what it does about the group's state, and what it publishes. A Node.js
// worker calls them whenever something has changed. A node calls them for each heartbeat of any other worker.
import { anyPartitionOf } from '../../base/partition-groups.ts'
import type { MemberRecord } from '../../base/partition-groups.ts'
import type { Group, Member, Snapshot } from './group.ts'
import type { Health } from './health.ts'
import { currentLimit, idleGuard, noteAssigned, updateGuard } from './overload.ts'
import type { OverloadGuard } from './overload.ts'
import { planOf } from './plan.ts'
import type { Plan } from './plan.ts'
import { neglectingMembers, noRollCall, updateRollCall, watchForUnclaimed } from './roll-call.ts'
import type { RollCall } from './roll-call.ts'

/** The budgets for each list of names in a member's record, and for all lists. A lock's metadata has 4096 bytes. */
const listBytesMax = 1200
const listsBytesMax = 3780

/** What a member remembers between steps. */
export interface MemberState {
  readonly rollCall: RollCall
  readonly guard: OverloadGuard
  /** False while all partitions are paused. A new member can then take none of its share, so it shows as `joining`. */
  readonly isAdmitted: boolean
}

export const newMember: MemberState = { rollCall: noRollCall, guard: idleGuard, isAdmitted: false }

/** The worker's settings, and the condition of its work. */
export interface WorkerFacts {
  readonly group: Group
  readonly maxPartitions: number | undefined
  readonly hasOtherGroups: boolean
  readonly health: Health
  readonly holds: (partition: string) => boolean
}

export interface Observation {
  readonly state: Snapshot
  /** The member as the group sees it. */
  readonly own: Member
  /** Whole milliseconds, on any clock that does not run backward. */
  readonly now: number
  readonly ttlMs: number
  /** Whether the lock or prefix is known not to be paused. */
  readonly allowsMove: (lock: string) => boolean
  /** Returns `outlookOf(group, state)`, if the caller can share that among several members. */
  readonly sharedOutlook?: () => Outlook
}

/** The costly part of a step, which is the same for all members with the same list. */
export interface Outlook {
  readonly plan: Plan
  readonly neglecting: readonly string[]
}

export function outlookOf(group: Group, state: Snapshot): Outlook {
  const plan = planOf(group, state)
  return { plan, neglecting: neglectingMembers(plan, state) }
}

export interface Step {
  readonly member: MemberState
  /** The partitions that the member should hold. */
  readonly assigned: readonly string[]
  /** When the time alone calls for another step; Infinity if it never does. */
  readonly wakeAt: number
}

export function stepMember(before: MemberState, facts: WorkerFacts, observation: Observation): Step {
  const { group, health } = facts
  const { state, own, now, ttlMs, allowsMove, sharedOutlook } = observation
  const answered = updateRollCall(before.rollCall, state, { ownRound: own.round, now, probationMs: ttlMs })
  const isAdmitted = before.isAdmitted || state.holders.size === 0 || allowsMove(anyPartitionOf(group.name))
  const limited = updateGuard(before.guard, state, { group, health, now })
  // Plan with the round, the list and the limit that this member is about to publish. It would otherwise drop its partitions.
  const self = { ...own, round: answered.round, digest: group.digest, maxPartitions: maxPartitionsOf(limited, facts) }
  const isPublished = self.round === own.round && self.digest === own.digest && self.maxPartitions === own.maxPartitions
  const { plan, neglecting } =
    (isPublished ? sharedOutlook?.() : undefined) ?? outlookOf(group, withMember(state, self))
  const assigned = plan.get(own.session) ?? []
  const guard = noteAssigned(limited, assigned.length, { health, now })
  const isNeglected = neglecting.some((session) => session !== own.session)
  const rollCall = watchForUnclaimed(answered, state, { isNeglected, now })
  const times = [rollCall.closesAt, rollCall.probationEndsAt, rollCall.callsAt, guard.trialEndsAt]
  return { member: { rollCall, guard, isAdmitted }, assigned, wakeAt: Math.min(...times.map((at) => at ?? Infinity)) }
}

/** How long a new member requests no partition while its group is gathering. */
export const gatheringMaxMs = 2000

/**
 * Whether workers are joining a group in which nothing runs. The first of them would otherwise start all partitions, and
 * hand most of them over a moment later. In a running group, a member that waited would leave its share idle.
 */
export function isGathering({ members, holders }: Snapshot): boolean {
  return holders.size === 0 && members.some(({ status }) => status === 'joining')
}

function withMember({ members, holders, queues, closedRound }: Snapshot, self: Member): Snapshot {
  return {
    members: members.map((member) => (member.session === self.session ? self : member)),
    holders,
    queues,
    closedRound,
  }
}

function maxPartitionsOf(guard: OverloadGuard, { maxPartitions = Infinity }: WorkerFacts): number | undefined {
  const max = Math.min(maxPartitions, currentLimit(guard))
  return max === Infinity ? undefined : max
}

/** `reservedBytes` is the room to leave in the lock's metadata, up to 500 bytes. */
export function recordOf(member: MemberState, facts: WorkerFacts, reservedBytes = 0): MemberRecord {
  const { names, digest, isNumbered } = facts.group
  const { round, closedRound } = member.rollCall
  const status = member.isAdmitted ? member.rollCall.status : 'joining'
  return {
    partitions: names.length,
    digest,
    maxPartitions: maxPartitionsOf(member.guard, facts),
    status: status === 'joining' || facts.health.isHealthy ? status : 'standby',
    round,
    closedRound,
    hasOtherGroups: facts.hasOtherGroups,
    isNumbered,
    ...listsOf(facts, reservedBytes),
  }
}

function listsOf(
  { group, health, holds }: WorkerFacts,
  reservedBytes: number,
): Pick<MemberRecord, 'names' | 'failing' | 'unnamedFailing' | 'causes' | 'hung'> {
  const candidates = [...health.failing.keys()]
  // Other members take over only what is published, so partitions that have moved must not use up the list.
  const held = new Set(candidates.filter(holds))
  const names = fitting(group.isNumbered ? [] : group.names)
  const failing = fitting(new Set([...held, ...candidates]))
  const hung = fitting(health.hung, listBytesMax - reservedBytes)
  const causes = failing.map((name) => health.failing.get(name) ?? '')
  const changed = causes.map((cause, index) => (cause === causes[index - 1] ? '' : cause))
  const leftBytes = listsBytesMax - reservedBytes - Buffer.byteLength(JSON.stringify([names, failing, hung]))
  const unnamedFailing = Math.max(0, held.size - failing.length)
  return { names, failing, unnamedFailing, causes: fitting(changed, leftBytes), hung }
}

/** As many of the first names as fit into a budget. */
function fitting(names: Iterable<string>, bytesMax = listBytesMax): readonly string[] {
  const list: string[] = []
  let bytes = 0
  for (const name of names) {
    bytes += Buffer.byteLength(JSON.stringify(name)) + 1
    if (bytes > bytesMax) break
    list.push(name)
  }
  return list
}
