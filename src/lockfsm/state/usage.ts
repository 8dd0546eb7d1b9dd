// Accounts for the table's usage: in total, for the memory limit, and per identity, for quotas. Both depend only on the
// records, so a member that loaded a checkpoint agrees with one that replayed the log.
import { costs, textBytes } from '../collections/memory-costs.ts'
import { defaultStoredOptions, isDefault, storedOptions } from './lock-options.ts'
import type { GroupRecord, TombstoneCharge } from './record-types.ts'
import type { RunRecord, ScheduleRecord } from './run-record.ts'
import { assert } from '../../base/assert.ts'
import type { LockName } from '../../base/ids.ts'
import { bucketNumber, ensureBucket } from '../dedup/tombstones.ts'
import type { Bucket } from '../dedup/tombstones.ts'
import type { Account, LockState, Request, Session, Usage } from './state.ts'
import { since } from './version.ts'
import type { StoredOptions } from './lock-options.ts'

/** Returns the identity that owns the session or request, or null if it has none. */
export function identityOf(item: Session | Request): string | null {
  return item.kind === 'session' ? item.identity : item.options.identity
}

/** Returns the options with `identity` as their owner, reusing the account's shared object if possible. */
export function optionsWithOwner(
  { accounts }: LockState,
  options: StoredOptions,
  identity: string | null,
): StoredOptions {
  if (identity === null) return options
  return (
    (options === defaultStoredOptions ? accounts.get(identity)?.defaultOptions : undefined) ??
    storedOptions(options, identity)
  )
}

/** Returns the record's weight in quotas and budgets. A multi-lock waiter counts once per lock. */
export function weightOf(item: Session | Request): number {
  return item.kind === 'request' && item.token === null ? 1 + (item.options.others?.length ?? 0) : 1
}

export const noUsage: Readonly<Usage> = Object.freeze({
  records: 0,
  sessions: 0,
  sessionless: 0,
  multiLockWaits: 0,
  jobs: 0,
  tombstones: 0,
  keptBytes: 0,
  bytes: 0,
})

/** Call when a record is created or loaded, and after a change of its size. */
export function addUsage(state: LockState, item: Session | Request): void {
  countRecord(state, item, 1)
}

/** Call when a record ends, and before a change of its size. */
export function removeUsage(state: LockState, item: Session | Request): void {
  countRecord(state, item, -1)
}

function countRecord(state: LockState, item: Session | Request, sign: 1 | -1): void {
  const bytes = sign * bytesOf(item)
  state.liveBytes += bytes
  const reserved = sign * reservedKeptBytes(item)
  state.jobs.keptBytes += reserved
  const identity = identityOf(item)
  if (identity === null) return
  const account = ensureAccount(state, identity)
  const weight = weightOf(item)
  account.records += sign * weight
  account.keptBytes += reserved
  if (item.kind === 'session') account.sessions += sign
  else if (item.session === null) account.sessionless += sign
  if (weight > 1) account.multiLockWaits += sign * weight
  addBytes(state, identity, account, bytes)
}

/** Counts the call that a waiter may keep open. */
export function countWait(state: LockState, wait: Request, sign: 1 | -1): void {
  const bytes = sign * callBytes(wait)
  state.waiting += sign
  state.liveBytes += bytes
  const identity = identityOf(wait)
  if (identity !== null) addBytes(state, identity, ensureAccount(state, identity), bytes)
}

/** The estimated size of the request's open call. A grant has none. */
export function callBytes({ token, isMultiplexed }: Request): number {
  if (token !== null) return 0
  return isMultiplexed ? costs.multiplexedCall : costs.call
}

/**
 * An identity is charged only for runs that cannot be evicted: those with `keep`, and those with a request (below).
 * Charging the others would let a long history block the identity's locks.
 */
export function countRun(state: LockState, run: RunRecord, sign: 1 | -1): void {
  const bytes = sign * runBytes(run)
  state.liveBytes += bytes
  state.jobs.historyBytes += bytes
  if (!run.keep) return
  state.jobs.keptBytes += bytes
  if (run.identity === null) return
  const account = ensureAccount(state, run.identity)
  account.keptBytes += bytes
  addBytes(state, run.identity, account, bytes)
}

/**
 * Moves a run from the history to its identity's account while it has a holder or waiter. It cannot be evicted then, so
 * in the history it would displace the runs of other identities.
 */
export function countRequestedRun(state: LockState, run: RunRecord | undefined, sign: 1 | -1): void {
  if (run === undefined || run.keep) return
  const bytes = sign * runBytes(run)
  state.jobs.historyBytes -= bytes
  if (run.identity !== null) addBytes(state, run.identity, ensureAccount(state, run.identity), bytes)
}

export function countJob(state: LockState, identity: string, sign: 1 | -1): void {
  const account = ensureAccount(state, identity)
  account.jobs += sign
  addBytes(state, identity, account, sign * costs.job)
}

export function countGroup(state: LockState, group: GroupRecord, sign: 1 | -1): void {
  const bytes = sign * groupBytes(group)
  state.liveBytes += bytes
  if (group.identity !== null) addBytes(state, group.identity, ensureAccount(state, group.identity), bytes)
}

export function groupBytes({ name, identity }: GroupRecord): number {
  return costs.group + textBytes(name) + textBytes(identity)
}

/**
 * Charges a new tombstone to the identity until its bucket is dropped, even if the end of a session deletes it earlier.
 * A tombstone has no room for an identity, so the sums are stored instead (`CountersRecord.tombstoneCharges`).
 */
export function chargeTombstone(state: LockState, identity: string | null, lock: LockName | null = null): void {
  if (identity === null || state.version < since.quotas) return
  const bytes = costs.tombstone + textBytes(lock)
  addTombstoneCharge(state, { bucket: bucketNumber(state.time), identity, count: 1, bytes })
}

export function addTombstoneCharge(state: LockState, { bucket, identity, count, bytes }: TombstoneCharge): void {
  const { charges } = ensureBucket(state.tombstones, bucket)
  const charge = charges.get(identity)
  if (charge === undefined) charges.set(identity, { count, bytes })
  else {
    charge.count += count
    charge.bytes += bytes
  }
  const account = ensureAccount(state, identity)
  account.tombstones += count
  account.bytes += bytes
}

/** Call for each bucket that has been dropped. */
export function refundTombstones(state: LockState, { charges }: Bucket): void {
  for (const [identity, { count, bytes }] of charges) {
    const account = ensureAccount(state, identity)
    account.tombstones -= count
    addBytes(state, identity, account, -bytes)
  }
}

function ensureAccount({ accounts }: LockState, identity: string): Account {
  const known = accounts.get(identity)
  if (known !== undefined) return known
  const account = { defaultOptions: storedOptions(defaultStoredOptions, identity), ...noUsage }
  accounts.set(identity, account)
  return account
}

/** Everything that an account counts has a size, so an account without bytes is empty. */
function addBytes({ accounts }: LockState, identity: string, account: Account, bytes: number): void {
  account.bytes += bytes
  assert(account.bytes >= 0, 'an identity is refunded only what it was charged')
  if (account.bytes === 0) accounts.delete(identity)
}

export function usedBy({ accounts }: LockState, identity: string): number {
  return accounts.get(identity)?.records ?? 0
}

/** Counts the sessions and requests that were created without an identity. */
export function countOwnerless({ accounts, sessions, held, waiting, multiLockWaits }: LockState): number {
  let count = sessions.size + held + waiting - multiLockWaits.requests + multiLockWaits.count
  for (const account of accounts.values()) count -= account.records
  return count
}

/** Returns the estimated size of the table, which is compared with the memory limit. */
export function usedBytes({ liveBytes, tombstones, endedTokens, jobs }: LockState): number {
  const endedBytes = tombstones.count * costs.tombstone + tombstones.nameBytes + endedTokens.bytes
  return liveBytes + jobs.byName.size * costs.job + endedBytes
}

/** The estimated size of a record. It is added to `liveBytes` on creation or load, and subtracted at its end. */
export function bytesOf(item: Session | Request): number {
  if (item.kind === 'session') return sessionBytes(item)
  const texts = textBytes(item.id) + textBytes(item.lock.name) + textBytes(item.owner) + textBytes(item.metadata)
  const bytes = costs.request + optionsBytes(item.options) + texts
  const { others } = item.options
  if (others === null) return bytes
  const names = others.reduce((sum, name) => sum + costs.otherLock + textBytes(name), 0)
  // A multi-lock waiter counts as the grants that it may become, each with one of the lock names.
  return item.token === null ? (1 + others.length) * bytes + 2 * names : bytes + names
}

function sessionBytes({ requestId, name, identity, metadata, taken, revocation }: Session): number {
  const texts = textBytes(requestId) + textBytes(name) + textBytes(identity) + textBytes(metadata)
  const takenBytes = taken?.reduce((sum, { reason }) => sum + costs.takenGrant + textBytes(reason), 0) ?? 0
  return costs.session + texts + takenBytes + textBytes(revocation?.reason ?? null)
}

/** The estimated size of a job run's record. */
export function runBytes({ lock, name, requestId, owner, identity, failures }: RunRecord): number {
  const texts = textBytes(lock) + textBytes(name) + textBytes(requestId) + textBytes(owner) + textBytes(identity)
  const listed = failures?.reduce(
    (sum, each) => sum + costs.runFailure + textBytes(each.owner) + textBytes(each.cause),
    0,
  )
  return costs.run + texts + (listed ?? 0)
}

/** An identity is charged for the expressions of a schedule. The charge for the job covers the rest, which is small. */
export function countSchedule(state: LockState, schedule: ScheduleRecord | null, sign: 1 | -1): void {
  if (schedule === null) return
  state.liveBytes += sign * scheduleBytes(schedule)
  const { identity } = schedule
  if (identity !== null) addBytes(state, identity, ensureAccount(state, identity), sign * expressionBytes(schedule))
}

export function expressionBytes({ expression, previousExpression }: ScheduleRecord): number {
  return [expression, previousExpression]
    .filter((each) => each !== null)
    .reduce((sum, { cron, timeZone }) => sum + costs.expression + textBytes(cron) + textBytes(timeZone), 0)
}

/** The estimated size of a job's schedule. */
export function scheduleBytes(schedule: ScheduleRecord | null): number {
  if (schedule === null) return 0
  const { lock, identity, requested } = schedule
  const texts = [lock, identity, ...requested].reduce<number>((sum, text) => sum + textBytes(text), 0)
  return costs.schedule + texts + expressionBytes(schedule)
}

/** The API limits the cause of a failure to 256 characters. */
const causeBytesMax = 512

/**
 * The most that a request with `keep` can add to the kept runs: a record with one failure. It counts in advance, because
 * no quota may reject the release that stores the record.
 */
export function reservedKeptBytes(item: Session | Request): number {
  if (item.kind === 'session' || item.options.once?.keep !== true) return 0
  const { lock, id, owner, options } = item
  const names = textBytes(lock.name) + textBytes(item.options.once.run) + textBytes(id) + textBytes(options.identity)
  return costs.run + names + 2 * textBytes(owner) + costs.runFailure + causeBytesMax
}

/** Default options cost nothing, because requests share one object for them, with or without an identity. */
function optionsBytes(options: StoredOptions): number {
  if (options === defaultStoredOptions || isDefault(options)) return 0
  const { identity, once, revocation, key } = options
  const texts = textBytes(identity) + textBytes(once?.run ?? null) + textBytes(revocation?.reason ?? null)
  return costs.options + texts + textBytes(key?.value ?? null)
}
