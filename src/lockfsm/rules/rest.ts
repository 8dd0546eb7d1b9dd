// A lock can rest: nobody gets it until a time is over. That is so after a grant with a minimum hold, however it ended,
// and after one with a lock delay whose holder did not give it back, and may not know yet that it is over. In all else
// the grant has ended: its token is stale, its request is remembered, its session free. Those who wait go on waiting,
// and their deadlines run.
//
// Who shared the lock, or had permits of it, leaves behind only that share.
//
// To the rest of the table a resting lock is held, by a grant that nobody asked for and that no client can name: a
// request id from a client never has this form. It ends by its deadline, or by its token, which the views show like any
// other.
import { asClusterTime, asRequestId } from '../../base/ids.ts'
import type { ClusterTime } from '../../base/ids.ts'
import type { GrantEnding } from '../../base/enums.ts'
import { noteBirth } from '../state/changes.ts'
import { scheduleRequest } from '../state/due.ts'
import { noGrantedAttempts } from '../state/granted-attempts.ts'
import { noAttempts, takeSequence, takeToken } from '../state/state.ts'
import type { LockState, Request } from '../state/state.ts'
import { heldTerms } from '../state/terms.ts'
import { enter } from './sharing.ts'

/** What the views show in place of a holder. */
const restingOwner = 'the lock is resting'

/** Must be called when a grant has ended and left its lock. Returns what holds the lock while it rests. */
export function letRest(state: LockState, grant: Request, endedBy: GrantEnding): Request | null {
  const { minHoldMs, lockDelayMs } = grant.terms
  const delayMs = isGivenBack(endedBy) ? 0 : lockDelayMs
  const until = asClusterTime(Math.max(grant.since + minHoldMs, state.time + delayMs))
  if (until <= state.time) return null
  const rest = restOf(state, grant, until)
  enter(rest)
  state.sessionless.set(rest.id, rest)
  state.held += 1
  noteBirth(state, rest)
  scheduleRequest(state, rest)
  return rest
}

/** Whoever released the lock, or closed its session, works no more. */
function isGivenBack(endedBy: GrantEnding): boolean {
  return endedBy === 'released' || endedBy === 'session_closed'
}

function restOf(state: LockState, { lock, terms }: Request, until: ClusterTime): Request {
  const token = takeToken(state)
  const ttlMs = until - state.time
  return {
    kind: 'request',
    id: asRequestId(`#${token}`),
    lock,
    session: null,
    sequence: takeSequence(state),
    owner: restingOwner,
    metadata: null,
    askedTtlMs: ttlMs,
    terms: heldTerms(
      { ...terms, minHoldMs: 0, maxHoldMs: 0, lockDelayMs: 0, once: null, others: null, revocation: null },
      terms.identity,
    ),
    ttlMs,
    attempts: noAttempts,
    grantedAttempts: noGrantedAttempts,
    token,
    since: state.time,
    deadline: until,
    reclaimAt: null,
    claimed: true,
    heapPosition: null,
    digested: 0,
    changedPlace: 0,
  }
}
