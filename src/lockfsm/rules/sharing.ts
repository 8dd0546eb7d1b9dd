// Who may hold a lock beside whom. An exclusive holder is alone. Those who share a lock form a group, and so do those
// who hold permits of it; all of a group hold in the same mode.
//
// Each grant has a token of its own, by which it is released. What a resource compares is the *fence*: the token of an
// exclusive grant, but one number for all who share a lock at a time, or a reader that came later would shut out the
// others. The number after a group's fence is never a token. Readers raise a guard's mark to it before they read. From
// then on no earlier holder can write there, and nobody with the fence itself; the next exclusive holder can. Permits
// have no fence: several hold them at a time, and nothing tells a former holder from those who hold beside him.
import { assert } from '../../base/assert.ts'
import type { Token } from '../../base/ids.ts'
import { addOrdered, createOrdered, deleteOrdered, firstOrdered, orderedFrom } from '../collections/ordered.ts'
import { isRequestOver } from '../state/due.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { takeToken } from '../state/state.ts'
import type { Terms } from '../state/terms.ts'
import type { Step } from './answers.ts'
import { scanCost, spend } from './work.ts'

/** Whether somebody with these terms could hold the lock now, beside those who do. */
export function hasRoom({ holder, sharers }: Lock, { mode, permits, limit }: Terms): boolean {
  if (holder !== null) return false
  if (sharers === null) return true
  const theirs = sharers.terms
  if (mode !== theirs.mode) return false
  return mode === 'shared' || (limit === theirs.limit && sharers.permits + permits <= limit)
}

/** In the order of their tokens; of a shared lock only from token `from` on. They must not change meanwhile. */
export function eachHolder({ holder, sharers }: Lock, from = 0): Iterable<Request> {
  if (sharers !== null) return orderedFrom(sharers.grants, (grant) => tokenOf(grant) < from)
  return holder === null ? [] : [holder]
}

/** Visits the first `max` holders until `visit` returns false. Reads scan up to 250,000, for which a generator is too slow. */
export function visitHolders({ holder, sharers }: Lock, max: number, visit: (grant: Request) => boolean): void {
  if (holder !== null) visit(holder)
  let left = max
  for (const chunk of sharers?.grants.chunks ?? []) for (const grant of chunk) if (!visit(grant) || --left === 0) return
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
export function holderFrom({ holder, sharers }: Lock, token: number): Request | null {
  if (sharers !== null) return firstOrdered(sharers.grants, (grant) => tokenOf(grant) < token)
  return holder !== null && tokenOf(holder) >= token ? holder : null
}

/** Whether the grant is the cooldown of a lock (rest.ts). */
export function isRest({ id }: Pick<Request, 'id'>): boolean {
  return id.startsWith('#')
}

/** Adds a request that has a token to the holders of its lock. */
export function enter(request: Request): void {
  const { lock, terms } = request
  if (terms.mode === 'exclusive') {
    assert(lock.holder === null && lock.sharers === null, 'an exclusive lock has one holder')
    lock.holder = request
    return
  }
  lock.sharers ??= {
    grants: createOrdered(hasLowerToken),
    terms,
    permits: 0,
    resting: 0,
    broken: null,
    revocableFrom: 0,
  }
  addOrdered(lock.sharers.grants, request)
  lock.sharers.permits += terms.permits
  if (isRest(request)) lock.sharers.resting += 1
}

const hasLowerToken = (a: Request, b: Request): boolean => tokenOf(a) < tokenOf(b)

/** The grant no longer holds its lock. */
export function leave(grant: Request): void {
  const { lock } = grant
  const { sharers } = lock
  if (sharers === null) {
    lock.holder = null
    return
  }
  deleteOrdered(sharers.grants, grant)
  if (isRest(grant)) sharers.resting -= 1
  sharers.permits -= grant.terms.permits
  if (sharers.grants.size === 0) lock.sharers = null
}

/** The grant of this token, if it holds the lock. */
export function grantOf(lock: Lock, token: Token): Request | null {
  const grant = holderFrom(lock, token)
  return grant?.token === token ? grant : null
}

/** The fence of a request that comes to share the lock, or of an exclusive holder that lets others in. */
export function fenceFor(state: LockState, { sharers }: Lock): Token {
  const { fence } = sharers === null ? { fence: null } : sharers.terms
  if (fence !== null) return fence
  const first = takeToken(state)
  // This is the number that readers raise the mark to.
  takeToken(state)
  return first
}

/**
 * The limit of permits that all who hold the lock or wait for it agree on; null if nobody has permits in mind. Of those
 * who wait the last is asked first, because most queues are all of one kind.
 */
export function agreedLimit(step: Step, { sharers, queue }: Lock): number | null | 'deferred' {
  // Also one past its deadline, which keeps its place until its turn to end, and may leave a rest behind.
  const held = sharers === null ? null : sharers.terms
  if (held?.mode === 'permits') return held.limit
  const wantsPermits = (wait: Request): boolean =>
    wait.terms.mode === 'permits' && !isRequestOver(wait, step.state.time)
  // The cost of the command covers a short queue.
  let scanned = 0
  const last = queue.findLast((wait) => wantsPermits(wait) || (++scanned * scanCost > 1 && !spend(step, scanCost)))
  if (last === undefined) return null
  return wantsPermits(last) ? last.terms.limit : 'deferred'
}

function tokenOf({ token }: Request): Token {
  assert(token !== null, 'a holder has a token')
  return token
}
