// Decides what one heartbeat of a partition worker does, from its body and the lock table. It changes nothing.
//
// A heartbeat may be delayed or duplicated, so it ends only the grants that its caller names. It never cancels a waiter,
// which may have been granted and started meanwhile. An unwanted wait times out instead.
import type { Static } from 'typebox'
import type { HeartbeatBody } from '../../api/workers.ts'
import { asLockName, asSessionId } from '../../base/ids.ts'
import { memberLockOf, partitionPrefixOf } from '../../base/partition-groups.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { whyWithheld } from '../../lockfsm/views/withheld.ts'
import { claimsOf } from '../../lockfsm/views/workers.ts'
import type { Claim } from '../../lockfsm/views/workers.ts'
import { describeDissent } from '../../scheduling/partitions/group.ts'
import { healthOf, restartDelayMs, retryPolicyOf } from '../../scheduling/partitions/health.ts'
import { gatheringMaxMs, isGathering, newMember, stepMember } from '../../scheduling/partitions/member.ts'
import type { WorkerFacts } from '../../scheduling/partitions/member.ts'
import { callRoll } from '../../scheduling/partitions/roll-call.ts'
import type { GroupReading } from './group-cache.ts'
import { memberStateOf, metadataOf } from './member-metadata.ts'

export type Report = Static<typeof HeartbeatBody>

/** How long a request waits for a partition. Heartbeats extend the wait while the partition is still assigned. */
export const partitionWaitMs = 3000
const extendBelowMs = 2000

export type MemberChange =
  | { readonly kind: 'join'; readonly metadata: object; readonly requestId?: string }
  | { readonly kind: 'publish'; readonly metadata: object; readonly token: number; readonly revision: number }
  | { readonly kind: 'leave'; readonly token: number }

export interface HeartbeatPlan {
  readonly memberChange: MemberChange | null
  readonly releases: readonly { readonly lock: string; readonly token: number }[]
  /** With a request id, the acquire fetches a grant or extends a wait. The most urgent come first. */
  readonly acquires: readonly { readonly partition: string; readonly requestId: string | undefined }[]
  /** The grants whose work must stop, by token. */
  readonly stops: ReadonlyMap<number, 'rebalance' | 'revoked'>
  /** The operator's reason, if the worker's member lock was revoked. */
  readonly revocationReason?: string | null
  /** Whether the next heartbeat is expected to have news. */
  readonly isChanging: boolean
  readonly warnings: readonly string[]
}

interface Situation {
  readonly table: LockState
  readonly report: Report
  /** The worker's requests for partitions, by partition. */
  readonly claims: ReadonlyMap<string, Claim>
  readonly running: ReadonlySet<number | null>
  readonly prefix: string
}

export function planHeartbeat(table: LockState, reading: GroupReading, report: Report, ttlMs: number): HeartbeatPlan {
  const { group, state, outlook: sharedOutlook } = reading
  const { session, leaving = false } = report
  const prefix = partitionPrefixOf(group.name)
  const all = claimsOf(table, asSessionId(session), table.time)
  const claims = partitionClaims(all, prefix)
  const situation = { table, report, claims, prefix, running: new Set(report.running) }
  const stopped = new Set(report.stopped)
  const grants = [...claims].flatMap(([partition, { token }]) => (token === null ? [] : { partition, token }))
  const releases = grants
    .filter(({ token }) => stopped.has(token))
    .map(({ partition, token }) => ({ lock: prefix + partition, token }))
  const facts = factsOf(reading, situation)
  const own = state.members.find((member) => member.session === session)
  const membership = all.get(memberLockOf(group.name, session))

  if (own === undefined || membership === undefined || membership.isRevoked || leaving) {
    const joining = { ...newMember, rollCall: callRoll(newMember.rollCall, state) }
    const join = leaving ? null : ({ kind: 'join', metadata: metadataOf(joining, facts) } as const)
    const memberChange = own === undefined ? join : ({ kind: 'leave', token: own.token } as const)
    const stops = new Map(grants.map(({ token }) => [token, 'revoked'] as const))
    const isChanging = whyWithheld(table, asLockName(memberLockOf(group.name, session))) === null
    const revocationReason = membership?.revocationReason ?? null
    return { memberChange, releases, acquires: [], stops, revocationReason, isChanging, warnings: [] }
  }

  const allowsMove = (lock: string): boolean => whyWithheld(table, asLockName(lock)) !== 'pause'
  const observation = { state, own, now: table.time, ttlMs, allowsMove, sharedOutlook }
  const { member, assigned } = stepMember(memberStateOf(membership.metadata), facts, observation)
  const wanted = new Set(assigned)
  // A paused lock gets no new holder, so giving it up would stop its work until the resume.
  const mustStay = (partition: string, token: number): boolean =>
    situation.running.has(token) && group.partitions.has(partition) && !allowsMove(prefix + partition)
  const surplus = grants.filter(({ partition, token }) => !wanted.has(partition) && !mustStay(partition, token))
  const stops = new Map(surplus.map(({ token }) => [token, 'rebalance'] as const))
  const missing = missingPartitions(assigned, situation, stopped)
  const memberChange = publicationOf(metadataOf(member, facts), membership, own.token)
  const isAwaiting = missing.some((partition) => whyWithheld(table, asLockName(prefix + partition)) === null)
  const isChanging = isAwaiting || memberChange !== null || releases.length > 0 || member.rollCall.openRound !== null
  const dissent = describeDissent(group, state, session)
  const warnings = dissent === null ? [] : [dissent]
  const acquires = membership.ageMs < gatheringMaxMs && isGathering(state) ? [] : acquiresOf(missing, claims)
  return { memberChange, releases, acquires, stops, isChanging, warnings }
}

export function partitionClaims(claims: ReadonlyMap<string, Claim>, prefix: string): ReadonlyMap<string, Claim> {
  const under = [...claims].filter(([lock]) => lock.startsWith(prefix))
  return new Map(under.map(([lock, claim]) => [lock.slice(prefix.length), claim]))
}

function factsOf({ group }: GroupReading, { report, claims, running }: Situation): WorkerFacts {
  const { failures = [], hung = [], maxPartitions, hasOtherGroups = false } = report
  const heldMs = (partition: string): number | null => {
    const claim = claims.get(partition)
    return claim !== undefined && running.has(claim.token) ? claim.ageMs : null
  }
  const health = healthOf({ failures, hung, heldMs }, retryPolicyOf(report))
  return { group, maxPartitions, hasOtherGroups, health, holds: (partition) => heldMs(partition) !== null }
}

function publicationOf(metadata: object, membership: Claim, token: number): MemberChange | null {
  // The node that acquired the member lock has given up on the result, so the lock would be reclaimed.
  if (membership.attendance === 'unattended') return { kind: 'join', metadata, requestId: membership.requestId }
  if (JSON.stringify(metadata) === membership.metadata) return null
  // Of several heartbeats that have read the same record, only one replaces it.
  return { kind: 'publish', metadata, token, revision: membership.revision + 1 }
}

/** The assigned partitions that the worker has not started, and could start now. */
function missingPartitions(
  assigned: readonly string[],
  { report, claims, running }: Situation,
  stopped: ReadonlySet<number | null>,
): readonly string[] {
  const policy = retryPolicyOf(report)
  // A rejected request is reported as a failure that took no time.
  const delayed = report.failures?.filter((each) => each.lastedMs === 0 && each.agoMs < restartDelayMs(each, policy))
  const blocked = new Set([...(report.hung ?? []), ...(delayed ?? []).map(({ partition }) => partition)])
  return assigned.filter((partition) => {
    const claim = claims.get(partition)
    if (claim === undefined) return !blocked.has(partition)
    return !running.has(claim.token) && !stopped.has(claim.token) && !claim.isRevoked
  })
}

function acquiresOf(missing: readonly string[], claims: ReadonlyMap<string, Claim>): HeartbeatPlan['acquires'] {
  const urgencyOf = (partition: string): number => {
    const claim = claims.get(partition)
    return claim === undefined ? 0 : claim.token === null ? claim.waitsForMs : -1
  }
  return missing
    .filter((partition) => urgencyOf(partition) < extendBelowMs)
    .sort((a, b) => urgencyOf(a) - urgencyOf(b))
    .map((partition) => ({ partition, requestId: claims.get(partition)?.requestId }))
}
