// Manages the holders of a lock and decides which modes are compatible. A lock has one exclusive holder, or a group of
// holders that are all in shared mode or all hold semaphore permits.
//
// Each grant is released by its own token, but a protected resource compares the *fence*. For an exclusive grant that
// is the token. Concurrent shared holders have one common fence, or a later reader would lock out the earlier ones. The
// number after a group's fence is never issued as a token. Readers raise the guard's high-water mark to it before they
// read, which blocks writes by earlier holders and by the group itself, but not by the next exclusive holder.
// Semaphores have no fence, because no number distinguishes a former holder from a concurrent one.
import { assert } from '../../base/assert.ts'
import type { Token } from '../../base/ids.ts'
import {
  addOrdered,
  chunksFrom,
  createOrderedSet,
  deleteOrdered,
  firstOrdered,
  orderedFrom,
} from '../collections/ordered-set.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { takeToken } from '../state/state.ts'
import type { LockOptions } from '../state/lock-options.ts'
import { indexInSession, unindexInSession } from './session-requests.ts'
import type { ApplyContext } from './work-budget.ts'
import { scanCost, spend } from './work-budget.ts'

/** Whether a request with these options is compatible with the lock's current holders. */
export function isCompatible({ holder, group }: Lock, { mode, permits, limit }: LockOptions): boolean {
  if (holder !== null) return false
  if (group === null) return true
  const theirs = group.options
  if (mode !== theirs.mode) return false
  return mode === 'shared' || (limit === theirs.limit && group.permits + permits <= limit)
}

/** Iterates the holders in token order; a group starts at token `from`. The holders must not change meanwhile. */
export function eachHolder({ holder, group }: Lock, from = 0): Iterable<Request> {
  if (group !== null) return orderedFrom(group.grants, (grant) => tokenOf(grant) < from)
  return holder === null ? [] : [holder]
}

/**
 * Visits up to `max` holders with a token above `after`, until `visit` returns false. A generator is too slow for reads
 * that scan 250,000.
 */
export function visitHolders(lock: Lock, max: number, visit: (grant: Request) => boolean, after = 0): void {
  const { holder, group } = lock
  if (holder !== null && tokenOf(holder) > after) visit(holder)
  if (group === null) return
  let left = max
  for (const chunk of chunksFrom(group.grants, (grant) => tokenOf(grant) <= after))
    for (const grant of chunk) if (!visit(grant) || --left === 0) return
}

/** The first `max` holders from token `from` on. */
export function firstHolders(lock: Lock, max: number, from = 0): readonly Request[] {
  const holders: Request[] = []
  for (const grant of eachHolder(lock, from)) if (holders.push(grant) >= max) break
  return holders
}

export function holdersIn(lock: Lock): readonly Request[] {
  return [...eachHolder(lock)]
}

/** The holder with the lowest token that is at least `token`. */
export function holderFrom({ holder, group }: Lock, token: number): Request | null {
  if (group !== null) return firstOrdered(group.grants, (grant) => tokenOf(grant) < token)
  return holder !== null && tokenOf(holder) >= token ? holder : null
}

/** Whether the grant is the placeholder for a cooldown (cooldown.ts). */
export function isCooldown({ id }: Pick<Request, 'id'>): boolean {
  return id.startsWith('#')
}

/** Adds a request that has a token to the holders of its lock. */
export function addHolder(state: LockState, request: Request): void {
  const { lock, options } = request
  if (options.mode === 'exclusive') {
    assert(lock.holder === null && lock.group === null, 'an exclusive lock has one holder')
    lock.holder = request
    return
  }
  lock.group ??= {
    grants: createOrderedSet(hasLowerToken),
    options,
    permits: 0,
    cooldowns: 0,
    broken: null,
    revocableFrom: 0,
  }
  addOrdered(lock.group.grants, request)
  indexInSession(state, request)
  lock.group.permits += options.permits
  if (isCooldown(request)) lock.group.cooldowns += 1
}

const hasLowerToken = (a: Request, b: Request): boolean => tokenOf(a) < tokenOf(b)

/** Removes a grant from the holders of its lock. */
export function removeHolder(state: LockState, grant: Request): void {
  const { lock } = grant
  const { group } = lock
  if (group === null) {
    lock.holder = null
    return
  }
  deleteOrdered(group.grants, grant)
  unindexInSession(state, grant)
  if (isCooldown(grant)) group.cooldowns -= 1
  group.permits -= grant.options.permits
  if (group.grants.size === 0) lock.group = null
}

/** Returns the holder with exactly this token, or null. */
export function grantOf(lock: Lock, token: Token): Request | null {
  const grant = holderFrom(lock, token)
  return grant?.token === token ? grant : null
}

/** Returns the fence of the lock's shared holders, and allocates one if there are none yet. */
export function fenceFor(state: LockState, { group }: Lock): Token {
  const { fence } = group === null ? { fence: null } : group.options
  if (fence !== null) return fence
  const first = takeToken(state)
  // Reserve fence + 1, the value to which readers raise the guard's high-water mark.
  takeToken(state)
  return first
}

/**
 * Returns the permit limit that the semaphore's holders and waiters use, or null if there are none. The queue is
 * scanned from the back, and the last waiter usually matches, because most queues have only one mode.
 */
export function semaphoreLimit(step: ApplyContext, { group, queue }: Lock): number | null | 'deferred' {
  // Expired holders count too: they keep their permits until they are removed, and may leave a cooldown.
  const held = group === null ? null : group.options
  if (held?.mode === 'permits') return held.limit
  const wantsPermits = (wait: Request): boolean =>
    wait.options.mode === 'permits' && !hasRequestEnded(wait, step.state.time)
  // The command's own cost covers a short queue. Longer scans are charged to the budget.
  let scanned = 0
  const last = queue.findLast((wait) => wantsPermits(wait) || (++scanned * scanCost > 1 && !spend(step, scanCost)))
  if (last === undefined) return null
  return wantsPermits(last) ? last.options.limit : 'deferred'
}

function tokenOf({ token }: Request): Token {
  assert(token !== null, 'a holder has a token')
  return token
}
