// Revokes all holders of a paused scope, and finds out beforehand which holders and whole sessions that affects.
import { ApiError, call, withQuery } from './api.js'
import { sentence } from './format.js'
import { useLive } from './live.js'
import { readRevokedSessions } from './revoked-sessions.js'

/** @import { Live, Read } from './live.js' */
/** @import { Holder, Lock, LockSummary, Locks, Revocation } from './responses.d.ts' */
/** @import { Scope } from './scopes.js' */

/** The most locks whose holders are checked. */
const locksCheckedMax = 1000

/**
 * The holders of a scope that can still be revoked. `hasMore`: not all holders were checked.
 * @typedef {{ holders: readonly Holder[], hasMore: boolean }} Work
 */

/**
 * @param {Read} read
 * @param {Scope} scope
 * @returns {Promise<Work>}
 */
export async function readWork(read, scope) {
  const limit = locksCheckedMax
  /** @type {Pick<Locks, 'locks' | 'cursor'>} */
  const { locks, cursor } = scope.isPrefix
    ? await read('v1/locks', { prefix: scope.name, limit })
    : { locks: [await read(`v1/locks/${encodeURIComponent(scope.name)}`, { limit })], cursor: null }
  return {
    holders: locks.flatMap(({ holders }) => holders.filter(isRevocable)),
    hasMore: cursor !== null || locks.some(({ holders, holderCount = 0 }) => holderCount > holders.length),
  }
}

/** @param {Work} work */
export function isStoppable({ holders, hasMore }) {
  return holders.length > 0 || hasMore
}

/** @param {Holder} holder */
function isRevocable({ mode, revoked }) {
  return mode !== 'resting' && !revoked
}

/**
 * Loads the holders of a scope, and the sessions that are revoked together with them.
 * @param {Scope | null} scope
 * @returns {Live<Work & import('./revoked-sessions.js').RevokedSessions>}
 */
export function useStoppedWork(scope) {
  const load = async (/** @type {Read} */ read) => {
    if (scope === null) return null
    const work = await readWork(read, scope)
    const { sessions, isPartial } = await readRevokedSessions(read, work.holders)
    return { ...work, sessions, isPartial: isPartial || work.hasMore }
  }
  return useLive(load, [scope], { hasEvents: false })
}

/**
 * Revokes the holders of a paused scope, as `holdfast pause --revoke` does. A holder that cannot be revoked does not
 * spare the others.
 * @param {Scope} scope
 * @param {string} reason
 */
export async function stopWork(scope, reason) {
  /** @type {string[]} */
  const failures = []
  /** @type {Revocation[]} */
  const revocations = []
  const noteFailure =
    (/** @type {string} */ name) =>
    (/** @type {ApiError} */ { message }) =>
      failures.push(sentence(name, message))
  try {
    for await (const locks of lockPages(scope))
      await Promise.all(
        locks.map((lock) =>
          revokeHolders(lock, reason).then((done) => revocations.push(...done), noteFailure(lock.lock)),
        ),
      )
  } catch (/** @type {any} */ failure) {
    noteFailure(scope.name)(failure)
  }
  if (failures.length > 0)
    throw new ApiError({
      code: 'incomplete',
      detail: `Some work may still be running. It is safe to retry. ${failures[0]}`,
    })
  return revocations
}

/**
 * @param {Scope} scope
 * @returns {AsyncGenerator<readonly (Lock | LockSummary)[]>}
 */
async function* lockPages({ name, isPrefix }) {
  if (!isPrefix) return yield [await call(`v1/locks/${encodeURIComponent(name)}`)]
  /** @type {string | null} */
  let cursor = null
  do {
    /** @type {Locks} */
    const page = await call(withQuery('v1/locks', { prefix: name, cursor }))
    yield page.locks
    cursor = page.cursor
  } while (cursor !== null)
}

/** The most grants that one revocation without a token covers. */
const revokedPerCall = 2000

/**
 * A token cannot affect a later holder, should the pause end now. But a listing has only the first tokens.
 * @param {Lock | LockSummary} lock
 * @param {string} reason
 */
async function revokeHolders({ lock, pause, holders, holderCount = holders.length }, reason) {
  if (pause === undefined) throw new ApiError({ code: 'incomplete', detail: 'its pause has ended' })
  const tokens =
    holderCount === holders.length
      ? holders.filter(isRevocable).map(({ token }) => token)
      : Array.from({ length: Math.ceil(holderCount / revokedPerCall) }, () => undefined)
  /** @type {Revocation[]} */
  const revocations = []
  for (const token of tokens)
    await call(`v1/locks/${encodeURIComponent(lock)}/revoke`, { method: 'POST', body: { token, reason } }).then(
      (revocation) => revocations.push(revocation),
      (/** @type {ApiError} */ failure) => {
        if (failure.code !== 'token_stale') throw failure
      },
    )
  return revocations
}
