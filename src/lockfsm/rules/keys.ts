// Applies `changeLocks`, the command behind Redis keys. A key is an exclusive grant without a session that has a value,
// and whose deadline is optional and may move in either direction. The command checks all its conditions, and then makes
// all its changes or none.
//
// A key has no attempts and is never reclaimed: a Redis client that reads its own value concludes that it holds the
// lock, and a read claims nothing.
import { asRequestId } from '../../base/ids.ts'
import type { ClusterTime, LockName } from '../../base/ids.ts'
import { changeRequest, trackCreation } from '../state/changes.ts'
import type { ChangeLocks, CreateKey, KeyStep, UpdateKey, WithActor } from '../state/command.ts'
import { scheduleRequest } from '../state/deadlines.ts'
import { defaultStoredOptions, storedOptions } from '../state/lock-options.ts'
import type { Rejection, Result } from '../state/outcome.ts'
import { later, noAttempts, noAnsweredAttempts, takeSequence } from '../state/state.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { addUsage, removeUsage } from '../state/usage.ts'
import { isTooOld } from './admission.ts'
import { deferred } from './backlog.ts'
import { endGrant } from './end-request.ts'
import { emitHolderEvent } from './events.ts'
import { revokedRejection } from './grants.ts'
import { isConditionMet, liveKey } from './key-conditions.ts'
import { checkMemoryQuota } from './memory-limit.ts'
import { ownerOfNew } from './ownership.ts'
import { createLock, grantLock, refreshForNewRequest, serveAll } from './queue.ts'
import { checkIdentityQuota, checkRecordShares, checkShare, pools } from './quotas.ts'
import { isAvailable } from './requests.ts'
import { done, leaseForMs, quotaExceeded, rejected, withheldRejection } from './results.ts'
import type { ApplyContext } from './work-budget.ts'

/** The longest TTL of a key, about 317 years. Up to it, the arithmetic on deadlines is exact. */
export const keyTtlMaxMs = 1e13

export function changeLocks(step: ApplyContext, command: ChangeLocks & WithActor): Result {
  const { state } = step
  const { keys } = command
  if (isTooOld(state, command.submittedAt) || !isValid(step, command)) return rejected({ code: 'too_old' })
  if (!isWellFormed(keys) || !keys.every((key) => isConditionMet(state, key))) return rejected({ code: 'conflict' })
  const added = keys.filter(({ expected, change }) => expected === 'free' && change !== null)
  if (!clearExpiredHolders(step, added)) return deferred
  const rejection =
    checkRevocations(state, keys) ?? checkPauses(state, keys) ?? checkQuotas(state, command, added.length)
  if (rejection !== null) return rejection

  const freed = new Set<Lock>()
  for (const { lock, change } of keys) {
    if (change === null) continue
    const key = liveKey(state, lock)
    if (key !== null && change.kind === 'update') updateKey(state, key, change)
    else if (key !== null) endGrant(state, key, 'released')
    if (change.kind === 'create') createKey(state, lock, change, command)
    else if (key !== null && change.kind === 'delete') freed.add(key.lock)
  }
  serveAll(step, freed)
  return done
}

/** Cluster time stands still during an election, so the time alone would not limit a command across terms (H83). */
function isValid({ state, term }: ApplyContext, { validity }: ChangeLocks): boolean {
  return validity === undefined || (validity.term === term && state.time <= validity.until)
}

/** The service builds only well-formed commands, but `apply` must accept any. */
function isWellFormed(keys: readonly KeyStep[]): boolean {
  const isPossible = ({ expected, change }: KeyStep): boolean =>
    change === null || typeof expected !== 'string' || (expected === 'free' && change.kind === 'create')
  return keys.every(isPossible) && (keys.length === 1 || new Set(keys.map(({ lock }) => lock)).size === keys.length)
}

/**
 * During a backlog, a free lock may still have the records of expired holders. Returns false if one of these locks is
 * unavailable after removing them, because some remain, a cooldown began or a multi-lock waiter was granted.
 */
function clearExpiredHolders(step: ApplyContext, added: readonly KeyStep[]): boolean {
  const { state } = step
  for (const { lock } of added) refreshForNewRequest(step, lock)
  return added.every(({ lock: name }) => {
    const lock = state.locks.get(name)
    return lock === undefined || isAvailable(state, lock, defaultStoredOptions)
  })
}

/** A revoked key ends by its deadline, so it can neither get a later one nor be replaced by a new key. */
function checkRevocations(state: LockState, keys: readonly KeyStep[]): Rejection | null {
  for (const { lock, change } of keys) {
    const key = liveKey(state, lock)
    if (key === null || key.options.revocation === null || change === null || change.kind === 'delete') continue
    if (change.kind === 'create' || (deadlineAfter(state, key, change) ?? Infinity) > (key.deadline ?? Infinity))
      return revokedRejection(key, key.options.revocation)
  }
  return null
}

/** A transaction that deletes a key and creates it again makes a new grant, although the lock was never free. */
function checkPauses(state: LockState, keys: readonly KeyStep[]): Rejection | null {
  if (state.pauses.length === 0) return null
  const created = keys.flatMap(({ lock, change }) => (change?.kind === 'create' ? [lock] : []))
  return withheldRejection(state, 'lock_held', created, asRequestId(''))
}

/** `added` counts the keys that take a free lock. A command that stores nothing new succeeds in a full table. */
function checkQuotas(state: LockState, { keys, by }: ChangeLocks & WithActor, added: number): Rejection | null {
  const { rememberedMax, sessionlessMax } = state.limits
  const creates = keys.some(({ change }) => change?.kind === 'create')
  if (!creates)
    return keys.some((key) => growsValue(state, key))
      ? (checkMemoryQuota(state) ?? checkShare(state, by, pools.memory))
      : null
  if (state.tombstones.count >= rememberedMax) return quotaExceeded('remembered', rememberedMax)
  if (state.sessionless.size + added > sessionlessMax) return quotaExceeded('sessionless', sessionlessMax)
  return (
    checkMemoryQuota(state) ??
    checkIdentityQuota(state, by, added) ??
    checkRecordShares(state, by) ??
    (added > 0 ? checkShare(state, by, pools.sessionless) : null)
  )
}

function growsValue(state: LockState, { lock, change }: KeyStep): boolean {
  if (change?.kind !== 'update' || change.value === null) return false
  return change.value.length > (liveKey(state, lock)?.options.key?.value.length ?? 0)
}

function createKey(state: LockState, name: LockName, change: CreateKey, { owner, by }: ChangeLocks & WithActor): void {
  const key = { value: change.value, isOverwritten: false }
  const request: Request = {
    kind: 'request',
    // Clients cannot use an id of this form.
    id: asRequestId(`=${state.nextToken}`),
    lock: state.locks.get(name) ?? createLock(state, name),
    session: null,
    sequence: takeSequence(state),
    owner,
    metadata: null,
    askedTtlMs: null,
    options: storedOptions({ key, ...defaultStoredOptions }, ownerOfNew(null, by)),
    ttlMs: leaseOf(change.ttlMs),
    attempts: noAttempts,
    answeredAttempts: noAnsweredAttempts,
    token: null,
    since: state.time,
    deadline: null,
    reclaimAt: null,
    claimed: true,
    isMultiplexed: false,
    heapPosition: null,
    digested: 0,
    changedIndex: 0,
  }
  state.sessionless.set(request.id, request)
  trackCreation(state, request)
  grantLock(state, request)
}

function updateKey(state: LockState, grant: Request, update: UpdateKey): void {
  const { options, deadline } = grant
  const { value, ttlMs } = update
  const key = value === null || value === options.key?.value ? options.key : { value, isOverwritten: true }
  removeUsage(state, grant)
  const change = changeRequest(state, grant)
  change.options = storedOptions({ ...options, key, revision: options.revision + 1 }, options.identity)
  change.deadline = deadlineAfter(state, grant, update)
  if (ttlMs !== 'keep') change.ttlMs = leaseOf(ttlMs)
  addUsage(state, grant)
  scheduleRequest(state, grant)
  // Watchers see neither values nor renewals, but they do see whether a key expires.
  if ((deadline === null) !== (grant.deadline === null)) emitHolderEvent(state, 'changed', grant)
}

function deadlineAfter(state: LockState, { deadline }: Request, { ttlMs }: UpdateKey): ClusterTime | null {
  if (ttlMs === 'keep') return deadline
  const leaseMs = leaseOf(ttlMs)
  return leaseMs === null ? null : later(state, leaseMs)
}

/** A Redis client counts its plain TTL, so the allowance for clock drift is added to the lease instead (S5). */
function leaseOf(ttlMs: number | null): number | null {
  if (ttlMs === null) return null
  // The service rejects a TTL that is out of range, but `apply` must accept any number (B107).
  return leaseForMs(ttlMs > 0 ? Math.min(ttlMs, keyTtlMaxMs) : 0)
}
