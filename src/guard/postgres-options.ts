// The options of a guarded PostgreSQL transaction, for one lock or for a multi-lock, and their validation.
import { checkFenceOptions, checkOptions, invalidOption } from './arguments.ts'
import { checkFence } from './fence.ts'
import type { Fence } from './fence.ts'

export interface GuardedTransaction extends Fence {
  /**
   * The server aborts the transaction if the client sends no statement, reads no results or is unreachable for this many
   * milliseconds. Otherwise a former holder paused mid-transaction would block the next holder. 0 disables it. Default:
   * 10,000. Unread results and lost hosts are detected only over TCP, and with a Linux server. A holder that is paused
   * inside a batch, a `COPY`, a cursor or a statement of several megabytes is not detected.
   */
  readonly idleMs?: number | undefined
}

/** The group that `acquireAll` returns, or the argument of the work of `withLocks`. */
export interface GuardedMultiLockTransaction extends Pick<GuardedTransaction, 'idleMs'> {
  /** Exclusive locks. Each is checked under its own name and with its own token. */
  readonly locks: readonly { readonly name: string; readonly token: number }[]
}

export interface CheckedOptions {
  /** In the order in which the guard must lock their rows. */
  readonly fences: readonly [Fence, ...Fence[]]
  readonly idleMs: number | undefined
}

const idleMaxMs = 2_147_483_647

/** Throws `invalid_option` or `invalid_token`. */
export function checkTransactionOptions(options: GuardedTransaction | GuardedMultiLockTransaction): CheckedOptions {
  if (Array.isArray(options)) throw invalidOption('options', 'must be { locks } for a multi-lock', options)
  const fences = isMultiLock(options) ? fencesOf(options) : ([fenceOf(options)] as const)
  const { idleMs } = options
  if (idleMs === undefined || (typeof idleMs === 'number' && idleMs >= 0 && idleMs <= idleMaxMs))
    return { fences, idleMs }
  throw invalidOption('idleMs', `must be a number of milliseconds from 0 to ${idleMaxMs}`, idleMs)
}

function isMultiLock(options: unknown): options is GuardedMultiLockTransaction {
  return Object(options).locks !== undefined
}

function fenceOf(options: GuardedTransaction): Fence {
  checkFenceOptions(options, ['idleMs'])
  checkFence(options)
  return { resource: options.resource, token: options.token }
}

function fencesOf(options: GuardedMultiLockTransaction): CheckedOptions['fences'] {
  checkOptions(options, ['locks', 'idleMs'], ['tokens', 'signal'])
  const locks: readonly unknown[] = Array.isArray(options.locks) ? options.locks : []
  const fences = locks.map((lock) => {
    const { name, token, mode } = Object(lock)
    const fence = { resource: name, token, mode }
    return fenceOf(fence)
  })
  // Transactions that lock the rows in different orders can deadlock, so all languages sort by the names' UTF-8 bytes.
  const [first, ...others] = fences.toSorted((a, b) => Buffer.compare(Buffer.from(a.resource), Buffer.from(b.resource)))
  if (first === undefined) throw invalidOption('locks', 'must list at least one lock', options.locks)
  return [first, ...others]
}
