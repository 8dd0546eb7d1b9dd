// The reference for the views of sessions, and for the counts and usage of the whole table.
import { asSessionId } from '../../../../../src/base/ids.ts'
import type { Sequence } from '../../../../../src/base/ids.ts'
import { hasSessionEnded } from '../../../../../src/lockfsm/state/deadlines.ts'
import type { Request, Session } from '../../../../../src/lockfsm/state/state.ts'
import { fullestSession, longestQueue, poolUsage } from '../../../../../src/lockfsm/views/limits.ts'
import { ownerlessRequest, ownerlessSession } from '../../../../../src/lockfsm/views/ownerless.ts'
import { counts, listSessions, ownerless, sliceSession } from '../../../../../src/lockfsm/views/queries.ts'
import { claimsOf } from '../../../../../src/lockfsm/views/workers.ts'
import { sessionsIn } from '../../aimed/targets.ts'
import { compare, readPages } from './compare.ts'
import { locksOf } from './records.ts'
import type { Records } from './records.ts'

export function checkSessionViews(records: Records): void {
  const { state } = records
  const sessions = sessionsIn(state)
  for (const session of sessions) {
    checkSession(records, session)
    checkClaims(records, session)
  }
  compare('a future session', sliceSession(state, asSessionId(`s-${state.nextSequence}`)), 'unknown')

  for (const ownedBy of [null, 'ann']) {
    const listed = readPages(2, (after: Sequence | null) => {
      const { sessions: items, next } = listSessions(state, { after, limit: 2, ownedBy })
      return { items, next }
    })
    const expected = sessions
      .filter((session) => !hasSessionEnded(session, state.time) && [null, session.identity].includes(ownedBy))
      .map(({ id, deadline, requests }) => ({
        session: id,
        expiresInMs: deadline - state.time,
        requests: requests.size,
      }))
    compare('the list of sessions', listed, expected)
  }
  checkOwnerless(records, sessions)
  checkCounts(records, sessions)
}

function checkSession(records: Records, session: Session): void {
  const { state } = records
  const slices = sliceSession(state, session.id)
  if (hasSessionEnded(session, state.time)) return compare('an ended session', slices, 'ended')
  const requests = records.requests.filter((request) => request.session === session)
  const holds = requests
    .filter((request) => request.token !== null && !records.isUnclaimed(request))
    .map(({ lock, token, options }) => ({ lock: lock.name, token, mode: options.mode }))
    .sort((a, b) => Number(a.token) - Number(b.token))
  const waits = requests
    .filter(({ token }) => token === null)
    .flatMap((wait) =>
      locksOf(wait).map((lock) => ({ lock, sequence: wait.sequence, position: records.ahead(lock, wait).length + 1 })),
    )
  compare(`session ${session.id}`, typeof slices === 'string' ? slices : [...slices], [
    { session: session.id, holds, waits },
  ])
}

function checkClaims(records: Records, session: Session): void {
  const { state } = records
  const live = records.requests.filter((request) => request.session === session && records.isLive(request))
  const claims = claimsOf(state, session.id, state.time)
  compare(
    'the locks that a session claims',
    [...claims.keys()].sort(),
    [...new Set(live.map(({ lock }) => lock.name))].sort(),
  )
  for (const [name, claim] of claims) {
    const ofLock = live.filter(({ lock }) => lock.name === name)
    const request = records.holders(name).findLast((grant) => ofLock.includes(grant)) ?? ofLock[0]
    compare(`the claim of ${name}`, claim, request && claimOf(records, request))
  }
}

function claimOf({ state: { time } }: Records, { id, token, since, deadline, claimed, reclaimAt, ...rest }: Request) {
  const revocation = rest.options.revocation ?? rest.session?.revocation ?? null
  const unclaimed = reclaimAt === null ? 'attended' : 'unattended'
  return {
    requestId: id,
    token,
    ageMs: time - since,
    ...(token === null && { waitsForMs: Number(deadline) - time }),
    isRevoked: revocation !== null,
    revocationReason: revocation?.reason ?? null,
    attendance: claimed ? 'claimed' : unclaimed,
  }
}

function checkOwnerless({ state, requests }: Records, sessions: readonly Session[]): void {
  for (const session of sessions)
    compare('whether a session has no owner', ownerlessSession(state, session.id) !== null, session.identity === null)
  for (const request of requests) {
    const found = ownerlessRequest(state, { session: request.session?.id ?? null, requestId: request.id })
    compare('whether a request has no owner', found !== null, request.options.identity === null)
    const inUnknownSession = ownerlessRequest(state, { session: asSessionId('s-0'), requestId: request.id })
    compare('a request of an unknown session', inUnknownSession, null)
  }
  const locks = requests.filter(({ options }) => options.identity === null).flatMap(locksOf)
  const count = sessions.filter(({ identity }) => identity === null).length + locks.length
  compare('the number of records without an owner', ownerless(state), count)
}

function checkCounts(records: Records, sessions: readonly Session[]): void {
  const { state } = records
  const isCounted = (session: Session | null): boolean =>
    session === null || session.cleanupAt === null || !hasSessionEnded(session, state.time)
  const requests = records.requests.filter(({ session }) => isCounted(session))
  const waiting = requests.filter(({ token }) => token === null).length
  compare('the counts', counts(state), {
    sessions: sessions.filter(isCounted).length,
    requests: requests.length,
    held: requests.length - waiting,
    waiting,
  })

  const { sessionsMax, perSessionMax, waitersPerLockMax } = state.limits
  compare('the usage of sessions', poolUsage(state, 'sessions'), { used: sessions.length, max: sessionsMax })
  // Only small limits are measured exactly, because a view ignores what is below 1% of its limit.
  if (perSessionMax <= 100) {
    const { fullest = '', ...usage } = fullestSession(state)
    const used = Math.max(0, ...sessions.map((session) => session.requests.size))
    compare('the fullest session', usage, { used, max: perSessionMax })
    compare('its size', state.sessions.get(asSessionId(fullest))?.requests.size ?? 0, used)
  }
  if (waitersPerLockMax <= 100) {
    const { fullest, ...usage } = longestQueue(state)
    const used = Math.max(0, ...records.names.map((name) => records.queue(name).length))
    const longest = records.names.filter((name) => used > 0 && records.queue(name).length === used)
    compare('the longest queue', usage, { used, max: waitersPerLockMax })
    compare(
      'whether it is named',
      longest.some((name) => name === fullest),
      used > 0,
    )
  }
}
