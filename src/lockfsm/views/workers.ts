// Reads the locks of a partition group for the heartbeats of its workers, which plan from them as Node.js workers plan
// from events.
import type { ClusterTime, RequestId, SessionId, Token } from '../../base/ids.ts'
import { memberLockOf, partitionPrefixOf, partitionsMax } from '../../base/partition-groups.ts'
import { expiryOf, validForMs } from '../rules/results.ts'
import { hasRequestEnded, revocationOf } from '../state/deadlines.ts'
import type { LockState, Request } from '../state/state.ts'
import { liveHolder } from './partitions.ts'
import { lockRange } from './queries.ts'

/** A member waits for a partition only while it moves, so longer queues consist of other callers. */
const waitersReadMax = 8

export interface GroupRequests {
  /** The grants of the member locks. */
  readonly members: readonly Request[]
  readonly holders: readonly Request[]
  readonly waiters: readonly Request[]
}

export function groupRequests(state: LockState, group: string): GroupRequests {
  const under = (prefix: string) => lockRange(state, { prefix, after: null, limit: 2 * partitionsMax }).rows
  const requests = { members: [] as Request[], holders: [] as Request[], waiters: [] as Request[] }
  for (const lock of under(memberLockOf(group, ''))) {
    const grant = liveHolder(state, lock)
    if (grant === null || grant.session === null) continue
    if (lock.name === memberLockOf(group, grant.session.id)) requests.members.push(grant)
  }
  for (const lock of under(partitionPrefixOf(group))) {
    const grant = liveHolder(state, lock)
    if (grant !== null) requests.holders.push(grant)
    if (lock.queue.length > 0) requests.waiters.push(...lock.queue.first(waitersReadMax))
  }
  return requests
}

/** A grant or a waiter of a worker's session. */
export interface Claim {
  readonly requestId: RequestId
  /** Null while it waits. */
  readonly token: Token | null
  /** The time since it was granted or queued. */
  readonly ageMs: number
  /** For a waiter: the time until it times out. */
  readonly waitsForMs: number
  /** For a grant. It is guaranteed only if a call has received the grant, which may otherwise be reclaimed. */
  readonly validForMs: number
  readonly isRevoked: boolean
  readonly revocationReason: string | null
  /** `claimed`: it is never reclaimed. `unattended`: it will be, unless a call fetches it. */
  readonly attendance: 'claimed' | 'attended' | 'unattended'
  readonly revision: number
  readonly metadata: string | null
}

/**
 * The live requests of a session by lock, with a grant in place of a further waiter. Validity counts from `carriedAt`,
 * which must be the time of an entry that was appended after the client sent its call.
 */
export function claimsOf(state: LockState, session: SessionId, carriedAt: ClusterTime): ReadonlyMap<string, Claim> {
  const claims = new Map<string, Claim>()
  for (const request of state.sessions.get(session)?.requests.values() ?? []) {
    const { lock, id, token, metadata } = request
    if (hasRequestEnded(request, state.time) || (token === null && claims.has(lock.name))) continue
    claims.set(lock.name, {
      requestId: id,
      token,
      ageMs: state.time - request.since,
      waitsForMs: (request.deadline ?? Infinity) - state.time,
      validForMs: validForMs({ deadline: expiryOf(request), carriedAt }),
      isRevoked: revocationOf(request) !== null,
      revocationReason: revocationOf(request)?.reason ?? null,
      attendance: request.claimed ? 'claimed' : request.reclaimAt === null ? 'attended' : 'unattended',
      revision: request.options.revision,
      metadata,
    })
  }
  return claims
}
