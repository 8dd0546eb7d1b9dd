// Rejects a guarded transaction that would wait for an outer one, which in turn waits for it. PostgreSQL cannot see that
// deadlock. Its idle timeout would end the outer transaction, and the inner one would then commit alone.
//
// The asynchronous context says which transactions enclose a call, and the server says whether they are still open in the
// same database. The context does not say whether the outer work awaits the call, so the call is rejected only once the
// outer transaction has been idle for a moment. Parallel transactions do not enclose each other.
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { GuardError } from './errors.ts'
import type { Fence } from './fence.ts'
import { queryRow } from './postgres-connection.ts'
import type { PostgresQueries } from './postgres-connection.ts'
import type { DriverPool } from './postgres-libraries.ts'

/** An SQL expression that identifies one installation of the guard, until its server restarts. */
export const installationId = `concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), current_database(),
  'holdfast_guard(text, bigint)'::regprocedure::oid)`

export interface ServerTransaction {
  readonly installation: string
  readonly id: string
}

/** A transaction, as the calls inside it see it. */
export interface Scope {
  readonly fences: readonly Fence[]
  /** Who ends the transaction. The guard does not learn when a library has ended it. */
  readonly owner: 'guard' | 'library'
  /** The pool from which the guard has taken the transaction's connection. */
  readonly pool: DriverPool | null
  /** Null before the transaction has passed the guard, and once it is known to wait for no inner call. */
  transaction: ServerTransaction | null
  /** Whether the server has ended the transaction while other calls were waiting for its pool. */
  wasStarved: boolean
}

const scopes = new AsyncLocalStorage<readonly Scope[]>()
/** A loop of a library's transactions would otherwise add scopes forever. */
const scopesMax = 64

const pollMs = 50
const pollsMax = 10

export function createScope(options: Pick<Scope, 'fences' | 'owner' | 'pool'>): Scope {
  return { transaction: null, wasStarved: false, ...options }
}

/** Returns the transactions that enclose the caller, and may still be open. */
export function outerScopes(): readonly Scope[] {
  return (scopes.getStore() ?? []).filter((scope) => scope.transaction !== null)
}

/** Runs the work of a transaction that has passed the guard. */
export async function runInScope<Result>(scope: Scope, work: () => Promise<Result>): Promise<Result> {
  try {
    return await scopes.run([...outerScopes(), scope], work)
  } finally {
    scope.transaction = null
  }
}

/** Makes the scope enclose the rest of the calling function. That takes effect only before the first `await`. */
export function enterScope(scope: Scope): void {
  scopes.enterWith([...outerScopes(), scope].slice(-scopesMax))
}

/** Records that a transaction has passed the guard. Others that had locked one of its resources have therefore ended. */
export function recordPassage(scope: Scope, transaction: ServerTransaction, outers: readonly Scope[]): void {
  scope.transaction = transaction
  for (const outer of outers) {
    const isSameInstallation = outer.transaction?.installation === transaction.installation
    const isOther = isSameInstallation && outer.transaction?.id !== transaction.id
    if (isOther && contestedFence(scope, outer) !== undefined) outer.transaction = null
  }
}

/** Throws `nested_transaction` if the guard would wait for the row lock of an outer transaction. */
export async function checkRowLocks(queries: PostgresQueries, scope: Scope, outers: readonly Scope[]): Promise<void> {
  for (const outer of outers) {
    const fence = contestedFence(scope, outer)
    if (fence === undefined || (await statusOf(outer, queries)) !== 'in progress') continue
    // A rollback does not count, because it may be the idle timeout's.
    const hasEnded = async (): Promise<boolean> => {
      const status = await statusOf(outer, queries)
      return status === null || status === 'committed'
    }
    while (!(await happensSoon(hasEnded))) {
      const isProgressing = (await isBusy(outer, queries)) || (await hasEnded())
      if (!isProgressing) throw nestedError(fence, `which has locked ${fence.resource}`)
    }
  }
}

/** Throws `nested_transaction` if the pool is full, and the scope cannot proceed before an outer transaction has ended. */
export async function checkPool(scope: Scope, outers: readonly Scope[]): Promise<void> {
  const { pool } = scope
  const size = pool?.options?.max ?? Infinity
  if (pool === null || pool.totalCount < size || pool.idleCount > pool.waitingCount) return
  const isBlocked = (): boolean => {
    const users = outers.filter((outer) => outer.pool === pool && outer.transaction !== null)
    return users.length >= size || users.some((outer) => contestedFence(scope, outer) !== undefined)
  }
  if (isBlocked() && !(await happensSoon(async () => !isBlocked()))) throw poolError(scope)
}

/** Throws `nested_transaction` if the scope has got its connection only because the server ended an outer transaction. */
export function checkStarvation(scope: Scope, outers: readonly Scope[]): void {
  if (outers.some((outer) => outer.pool === scope.pool && outer.wasStarved)) throw poolError(scope)
}

/** A later holder may follow a library's transaction that was abandoned, and waits for it as for any former holder. */
function contestedFence(scope: Scope, outer: Scope): Fence | undefined {
  return scope.fences.find((fence) =>
    outer.fences.some(
      ({ resource, token }) => resource === fence.resource && (outer.owner === 'guard' || token >= fence.token),
    ),
  )
}

/** Returns null if the outer transaction cannot block `queries`: it is the same one, is elsewhere, or its work has ended. */
async function statusOf({ transaction }: Scope, queries: PostgresQueries): Promise<unknown> {
  if (transaction === null) return null
  const text = `SELECT CASE WHEN ${installationId} = $1 AND pg_current_xact_id_if_assigned() IS DISTINCT FROM $2::text::xid8
    THEN pg_xact_status($2::text::xid8) END AS status`
  const row = await queryRow(queries, text, [transaction.installation, transaction.id])
  return row?.['status'] ?? null
}

/** Whether the outer transaction has run a statement lately. The server hides that for the sessions of other roles. */
async function isBusy({ transaction }: Scope, queries: PostgresQueries): Promise<boolean> {
  if (transaction === null) return false
  // Within a transaction, the server would otherwise repeat its first view of the sessions.
  await queryRow(queries, 'SELECT pg_stat_clear_snapshot()::text')
  const text = `SELECT 1 AS found FROM pg_stat_activity
    WHERE backend_xid = $1::text::xid8::xid AND wait_event_type IS DISTINCT FROM 'Lock'
      AND (state = 'active' OR state_change > clock_timestamp() - interval '${pollMs * pollsMax} milliseconds')`
  return (await queryRow(queries, text, [transaction.id])) !== null
}

async function happensSoon(condition: () => Promise<boolean>): Promise<boolean> {
  for (let poll = 0; poll < pollsMax; poll++) {
    await sleep(pollMs)
    if (await condition()) return true
  }
  return false
}

function poolError({ fences }: Scope): GuardError {
  return nestedError(fences[0], 'because the pool has no free connection')
}

function nestedError(fence: Fence | undefined, reason: string): GuardError {
  const why =
    `this guarded transaction is nested in another, and would wait for that one, ${reason}: use the outer ` +
    'transaction for this work too, or start this one after the outer has ended. One transaction can guard a whole multi-lock'
  return new GuardError('nested_transaction', why, { details: fence ?? {} })
}
