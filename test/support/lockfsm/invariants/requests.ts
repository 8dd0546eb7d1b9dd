// The invariants of a single session or request: its lease, its attempts and its cleanup.
import { assert } from '../../../../src/base/assert.ts'
import { isLost } from '../../../../src/lockfsm/rules/attempts.ts'
import { grantOf } from '../../../../src/lockfsm/rules/holders.ts'
import { isExtraPart } from '../../../../src/lockfsm/rules/multi-lock.ts'
import { queueIndexOf } from '../../../../src/lockfsm/rules/results.ts'
import { takenListedMax } from '../../../../src/lockfsm/rules/taken-grants.ts'
import type { CommandId } from '../../../../src/lockfsm/state/command.ts'
import { hasRequestEnded, hasSessionEnded } from '../../../../src/lockfsm/state/deadlines.ts'
import { answeredAttemptsOf } from '../../../../src/lockfsm/state/state.ts'
import type { LockState, Request, Session } from '../../../../src/lockfsm/state/state.ts'

export function checkSession(state: LockState, session: Session): void {
  assert(state.sessions.get(session.id) === session, 'a session is found by its id')
  assert(session.id === `s-${session.sequence}`, 'the id of a session is made of its sequence')
  assert(state.openings.get(session.requestId) === session, 'a living session is found by the request that opened it')
  const isUnattended = session.attempts.length === 0 && !session.claimed
  assert(
    (session.reclaimAt !== null) === isUnattended,
    'a session has a reclaim time exactly when no client can know its id',
  )
  assert(session.attempts.length <= state.limits.attemptsMax, 'attempts are limited')
  assert((session.taken?.length ?? 0) <= takenListedMax, 'the list of taken grants is limited')
  checkCleanup(state, session)
  // The extra parts of a multi-lock request passed the quota check at acquire time and are bounded by
  // `multiLockLimits`.
  const asked = [...session.requests.values()].filter((request) => !isExtraPart(request))
  assert(asked.length <= state.limits.perSessionMax, 'requests of a session are limited')
}

function checkCleanup({ time }: LockState, session: Session): void {
  const { requests, waiting, closure, cleanupAt, revocation } = session
  const tokens = [...requests.values()].flatMap(({ token }) => token ?? [])
  assert(waiting === requests.size - tokens.length, 'the waits of a session are counted')
  assert(
    tokens.every((token, index) => (tokens[index - 1] ?? 0) < token),
    'the grants of a session are in the order of their tokens',
  )
  const isOver = hasSessionEnded(session, time)
  assert(closure === null || (isOver && cleanupAt !== null), 'a closed session has ended, and its cleanup is due')
  assert(revocation === null || waiting === 0 || cleanupAt !== null, 'the waits of a revoked session are due to end')
  assert(
    cleanupAt === null || (cleanupAt <= time && (isOver || revocation !== null)),
    'only an ended or revoked session is cleaned up',
  )
}

export function checkRequest(state: LockState, request: Request): void {
  const { lock, session, token, attempts } = request
  const answered = answeredAttemptsOf(request)
  const commandIds: readonly CommandId[] = [...attempts, ...answered]
  assert(state.locks.get(lock.name) === lock, 'the lock of a request exists')
  if (token === null) queueIndexOf(lock, request)
  else assert(grantOf(lock, token) === request, 'a request with a token holds its lock')
  const { revocation, key } = request.options
  if (key === undefined) checkLease(request)
  else checkKey(request)
  if (revocation !== null && session?.revocation === null && !hasRequestEnded(request, state.time)) {
    const isListed = session.taken?.some((each) => each.token === token && each.endedBy === 'revoked') === true
    assert(session.supportsRevoke && isListed, 'a renewable session lists its revoked grants')
  }
  assert(Math.max(attempts.length, answered.length) <= state.limits.attemptsMax, 'attempts are limited')
  assert(token === null || attempts.length === 0, 'a grant has no waiting attempts')
  assert(
    token !== null || (answered.length === 0 && !request.claimed) || (session !== null && state.version >= 11),
    'only a waiter of a session has answered attempts',
  )
  const mayStay = request.claimed || (token === null && session !== null)
  const isUnattended = commandIds.length === 0 && !mayStay
  assert(
    (request.reclaimAt !== null) === isUnattended,
    'a request has a reclaim time exactly when it needs an attempt and has none',
  )
  for (const commandId of commandIds) checkCommandId(state, request, commandId)
  assert(
    attempts.every(({ carriedAt }) => carriedAt <= state.time),
    'the entry time of an attempt is not in the future',
  )
  assert(
    new Set(commandIds.map(({ node, epoch, number }) => `${node} ${epoch} ${number}`)).size === commandIds.length,
    'an attempt joins once',
  )
}

function checkLease({ askedTtlMs, ttlMs, deadline, session, token, options }: Request): void {
  assert((askedTtlMs === null) === (session !== null), 'exactly the sessionless requests have their own TTL')
  assert((ttlMs === null) === (session !== null), 'exactly the sessionless requests have their own TTL')
  const lastsWithSession = token !== null && session !== null && options.maxHoldMs === 0 && options.revocation === null
  assert((deadline === null) === lastsWithSession, 'only a grant of a session has no deadline')
}

function checkKey(key: Request): void {
  const { lock, session, claimed, ttlMs, deadline, options } = key
  assert(lock.holder === key && session === null, 'a key is an exclusive grant without a session')
  assert(claimed && answeredAttemptsOf(key).length === 0, 'a key has no attempts and is never reclaimed')
  assert((deadline === null) === (ttlMs === null), 'a key has a deadline exactly when it has a TTL')
  assert(deadline !== null || options.revocation === null, 'a revoked key has a deadline')
}

function checkCommandId(state: LockState, request: Request, { node, epoch, number }: CommandId): void {
  const known = state.epochs.get(node)
  assert(known !== undefined && epoch <= known.epoch, 'the epoch of an attempt is known')
  assert(epoch < known.epoch || number <= known.number, 'the number of an attempt has been applied')
  const isLeaving = isLost(state.sweep?.lostNodes ?? [], { node, epoch, number })
  if (request.attempts.some((attempt) => attempt.node === node && attempt.epoch === epoch))
    assert(epoch === known.epoch || isLeaving, 'a waiting attempt is from the current epoch of its node')
}
