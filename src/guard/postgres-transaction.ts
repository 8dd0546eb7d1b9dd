// Guards a PostgreSQL transaction, opened either by us or by the caller's library. The token is compared and recorded
// in the same transaction as the write, so a former holder's write cannot commit after a newer holder's, wherever a
// process pauses. The SQL is in guards/postgres.sql.
//
// We ask the server, not the client library, whether a transaction was already open, whether ours is still open after
// the work, and whether it committed.
import { randomUUID } from 'node:crypto'
import { checkMethods, invalidOption } from './arguments.ts'
import { GuardError } from './errors.ts'
import type { Fence } from './fence.ts'
import { guardErrorOf } from './postgres.ts'
import {
  SessionWatch,
  queryRow,
  errorWithState,
  isMarkedOpen,
  markTransaction,
  probeAndMark,
} from './postgres-connection.ts'
import type { PostgresPool, PostgresQueries } from './postgres-connection.ts'
import { transactionControlOf } from './postgres-control.ts'
import type { TransactionControl } from './postgres-control.ts'
import { gateConnection } from './postgres-gate.ts'
import type { GatedConnection } from './postgres-gate.ts'
import { adaptQuery, checkoutOf, driverPoolOf, isKnownConnection, queriesOf } from './postgres-libraries.ts'
import type { PooledConnection, PostgresDatabase, TypeOrmDataSource } from './postgres-libraries.ts'
import {
  checkPool,
  checkRowLocks,
  checkStarvation,
  createScope,
  enterScope,
  installationId,
  outerScopes,
  recordPassage,
  runInScope,
} from './postgres-nesting.ts'
import type { Scope, ServerTransaction } from './postgres-nesting.ts'
import { checkTransactionOptions } from './postgres-options.ts'
import type { CheckedOptions, GuardedMultiLockTransaction, GuardedTransaction } from './postgres-options.ts'

const keepaliveMaxSeconds = 32_767

/**
 * Runs `work` in a guarded transaction. If a higher token was seen for the resource, rejects with `token_stale` without
 * calling `work`. `database` is a single connection, or a pool of `pg`, pg-promise or TypeORM from which the guard takes
 * one. `work` must send all its queries through the connection that it receives, and must not use BEGIN, COMMIT or
 * ROLLBACK. TypeORM's `save` and `remove`, and the nested transactions of TypeORM and pg-promise, stay inside the
 * transaction.
 *
 * For a multi-lock, pass its group or `{ locks }` as the options. The guard then checks every lock.
 *
 * A call inside another guarded transaction rejects with `nested_transaction` if it would wait for that one, for a resource
 * or for a connection of the pool. It still follows outer work that ends without being idle for half a second. Parallel
 * calls take turns.
 *
 * Once the transaction ends, the object that `work` received rejects statements with `transaction_ended`. That does not
 * cover a driver's client inside it, or the methods of your own wrapper other than `query`. The object can be a proxy, so do
 * not compare it with your connection or use it as the key of a map or `WeakSet`: prepare connections in the pool's `connect`
 * event instead. Create a wrapper of it, such as `drizzle(client)`, in each transaction.
 *
 * A query through the pool is not guarded. If `work` waits for one while the pool is exhausted, the server ends the
 * transaction after `idleMs`. The guard then frees its connection, so the query runs late, and rejects with the error of
 * `work`, or else with the code 25P03. With an `idleMs` of 0, such work waits forever.
 *
 * The connection must not be in a transaction already. Any other object with a `query` method must be a single
 * connection. The guard probes it, which can take 200 ms behind PgBouncer. The probe misses a pool with only one
 * available connection, or one that delays a query by more than 200 ms. A rollback can then undo unrelated writes.
 *
 * If the token check has a serialization failure (40001), the guard rolls back and begins again, for up to 1,000 attempts.
 * It never repeats `work`. If `work` rejects, the transaction is rolled back and the error is rethrown. After 40001 or
 * a deadlock (40P01), retry the whole call. If the connection breaks during COMMIT, the outcome is unknown, and the
 * call may be retried with the same token.
 */
export async function guardedTransaction<Client extends PostgresQueries, Result>(
  database: PostgresPool<Client> | TypeOrmDataSource<Client> | Client,
  options: GuardedTransaction | GuardedMultiLockTransaction,
  work: (client: Client) => Promise<Result>,
): Promise<Result> {
  if (adaptQuery(database) !== null) {
    const why =
      'client: Prisma, Drizzle and postgres.js open their own transactions: call guardOpenTransaction first in one'
    throw new GuardError('invalid_option', why)
  }
  checkMethods('client', database, ['query'])
  const checked = checkTransactionOptions(options)
  if (typeof work !== 'function') throw invalidOption('work', 'must be a function', work)
  const checkOut = checkoutOf(database)
  const pool = checkOut === null ? null : driverPoolOf(database)
  const scope = createScope({ fences: checked.fences, owner: 'guard', pool })
  const guarded = { options: checked, scope, outers: outerScopes(), work }
  if (checkOut === null) return runTransaction(database as Client, guarded)
  if (work.length === 0) {
    const why = 'work: must take the connection as its parameter, because queries through the pool are not guarded'
    throw new GuardError('invalid_option', why)
  }
  await checkPool(scope, guarded.outers)
  return withPooledConnection(await checkOut(), guarded)
}

interface TransactionRequest {
  readonly options: CheckedOptions
  readonly scope: Scope
  /** The transactions that enclose the call. */
  readonly outers: readonly Scope[]
}

interface GuardedWork<Client, Result> extends TransactionRequest {
  readonly work: (client: Client) => Promise<Result>
}

const idleTimeoutState = '25P03'

/**
 * Work that queries an exhausted pool waits for its own connection. It cannot be told from healthy work on a busy pool
 * until the server ends the idle transaction. Releasing the dead connection at that moment lets the work end.
 */
async function withPooledConnection<Client extends PostgresQueries, Result>(
  connection: PooledConnection,
  guarded: GuardedWork<Client, Result>,
): Promise<Result> {
  const { scope, work } = guarded
  let released: Promise<unknown> | undefined
  const release = (destroy: boolean) => (released ??= (async () => connection.release(destroy))())
  let hasWorkSucceeded = false
  const use = async (client: Client): Promise<Result> => {
    const result = await work(client)
    hasWorkSucceeded = true
    return result
  }
  const session = new SessionWatch(connection.driverClient, (error) => {
    const isExhausted = (scope.pool?.waitingCount ?? 0) > 0
    scope.wasStarved = errorWithState(idleTimeoutState, error) !== null && isExhausted
    release(true).catch(() => {})
  })
  try {
    const running = runTransaction(connection.client as Client, { ...guarded, work: use })
    const result = await running.finally(() => session.stop())
    await release(false)
    return result
  } catch (error) {
    // As `pool.query` does, close the connection after an error. A ROLLBACK that timed out leaves the transaction open.
    await release(true)
    // TypeORM and pg-promise report only that the connection is gone.
    const hasIdledOut = hasWorkSucceeded && errorWithState(idleTimeoutState, session.end) !== null
    if (!scope.wasStarved) throw hasIdledOut ? session.end : error
    if (hasWorkSucceeded)
      throw Object.assign(new Error(exhaustedPoolText, { cause: error }), { code: idleTimeoutState })
    // The work has failed with an error of its own, which its caller may depend on.
    process.emitWarning(exhaustedPoolText, 'HoldfastWarning')
    throw error
  }
}

const exhaustedPoolText =
  'the server rolled back the guarded transaction after idleMs, while the pool had no free connection. If the work ' +
  'waited for a query through the pool, that query has since run without the guard, and may have committed: let the ' +
  'work use only the connection that it receives'

async function runTransaction<Client extends PostgresQueries, Result>(
  client: Client,
  guarded: GuardedWork<Client, Result>,
): Promise<Result> {
  const { options, scope, outers, work } = guarded
  const [fence] = options.fences
  checkStarvation(scope, outers)
  const session = new SessionWatch(client)
  try {
    const { passed, control, transaction } = await begin(client, guarded)
    recordPassage(scope, passed, outers)
    let gated: GatedConnection
    try {
      gated = gateConnection(client, { transaction, fence, isPooled: scope.pool !== null })
    } catch (error) {
      await rollBack(control)
      throw error
    }
    let result: Result
    try {
      result = await runInScope(scope, () => work(gated.client as Client))
    } catch (error) {
      await gated.close(() => rollBack(control))
      throw guardErrorOf(error, fence)
    }
    await commit(client, fence, { id: passed.id, control, gated }).catch((error: unknown) => {
      throw session.end ?? error
    })
    return result
  } finally {
    session.stop()
  }
}

/**
 * Guards a transaction that is already open, for libraries that manage their own transactions. Call it first in the
 * transaction, and let its error abort the transaction. `queries` is the library's transaction object, or a function
 * that runs one statement with parameters such as `$1` and `$2`.
 *
 * Rejects with `token_stale` if a higher token was seen for the resource, and with `invalid_option` if no transaction
 * is open. Unless `idleMs` is given, the server's own timeouts apply. Multi-locks and nested transactions are handled as in
 * `guardedTransaction`. The transaction encloses the rest of the function that makes this call.
 *
 * The library ends the transaction, so the guard can neither reject later statements nor begin again after 40001.
 */
export async function guardOpenTransaction(
  queries: PostgresDatabase | PostgresQueries['query'],
  options: GuardedTransaction | GuardedMultiLockTransaction,
): Promise<void> {
  // A transaction of postgres.js is a function too.
  const isQueryFunction = typeof queries === 'function' && !('query' in queries) && adaptQuery(queries) === null
  const transaction = queriesOf('queries', isQueryFunction ? { query: queries } : queries)
  const { fences, idleMs } = checkTransactionOptions(options)
  const scope = createScope({ fences, owner: 'library', pool: null })
  const outers = outerScopes()
  enterScope(scope)
  const mark = randomUUID()
  await markTransaction(transaction, mark)
  await checkRowLocks(transaction, scope, outers)
  const passed = await callGuard(transaction, { fences, idleMs, mark, onlyIf: isMarkedOpen })
  if (passed === null) {
    const why = 'no transaction is open on this connection: pass the transaction object of your database library'
    throw new GuardError('invalid_option', why)
  }
  recordPassage(scope, passed, outers)
}

interface OpenTransaction {
  readonly passed: ServerTransaction
  readonly control: TransactionControl
  /** The library's object for the transaction. */
  readonly transaction: PostgresQueries
}

const serializationFailureState = '40001'
/** Of the transactions that wait for one resource, only one passes in each round, so this is far above a pool's size. */
const attemptsMax = 1000

/**
 * Opens a transaction, and checks the token in it. Under REPEATABLE READ and SERIALIZABLE, the check fails if it has waited
 * for another transaction's commit. The work has not begun then, so it is safe to start over with a new snapshot.
 */
async function begin(
  client: PostgresQueries,
  { options, scope, outers }: TransactionRequest,
): Promise<OpenTransaction> {
  const { fences, idleMs = 10_000 } = options
  const mark = randomUUID()
  const marking = isKnownConnection(client) ? markTransaction(client, mark) : probeAndMark(client, mark)
  await marking.catch((error: unknown) => {
    throw errorWithState(failedTransactionState, error) !== null ? alreadyOpen(error) : error
  })
  await checkRowLocks(client, scope, outers)
  // If the marker outlived its statement, the caller already had a transaction open. Another guarded transaction may
  // also have begun concurrently, through another object that wraps the same connection.
  const onlyIf = `NOT (${isMarkedOpen}) AND coalesce(current_setting('holdfast.guarded', true), '') = ''`
  for (let attempt = 1; ; attempt++) {
    try {
      return await beginOnce(client, { fences, idleMs, mark, onlyIf })
    } catch (error) {
      if (attempt === attemptsMax || errorWithState(serializationFailureState, error) === null) throw error
    }
  }
}

async function beginOnce(client: PostgresQueries, call: GuardCall): Promise<OpenTransaction> {
  const control = transactionControlOf(client)
  const transaction = await control.begin(call.mark)
  if (transaction === null) throw alreadyOpen()
  const passed = await callGuard(client, call).catch(async (error: unknown) => {
    await rollBack(control)
    throw error
  })
  // A transaction was already open, so our BEGIN only caused a warning. It is not ours, so do not roll it back.
  if (passed === null) throw alreadyOpen()
  return { passed, control, transaction }
}

const failedTransactionState = '25P02'

function alreadyOpen(cause?: unknown): GuardError {
  const why =
    'this connection is in a transaction already, your own or another guarded transaction: wait until it ends, ' +
    'use a separate connection, or call guardOpenTransaction inside it'
  return new GuardError('invalid_option', why, { cause })
}

interface GuardCall extends CheckedOptions {
  readonly mark: string
  /** An SQL condition. If it is false, the guard function is not called. */
  readonly onlyIf: string
}

/** Calls `holdfast_guard` for each fence. Returns null if `onlyIf` is false. */
async function callGuard(queries: PostgresQueries, call: GuardCall): Promise<ServerTransaction | null> {
  const { idleMs, mark, onlyIf } = call
  const [fence, ...others] = call.fences
  const { resource, token } = fence
  const wanted = [
    "set_config('holdfast.guarded', 'yes', true)",
    ...(idleMs === undefined ? [] : stallLimits(idleMs)),
    // Prisma rejects a column of type void.
    'holdfast_guard($2, $3)::text',
    'pg_current_xact_id()::text AS transaction',
    `${installationId} AS installation`,
  ]
  const text = `SELECT ${wanted.join(', ')} WHERE ${onlyIf}`
  const row = await queryRow(queries, text, [mark, resource, token]).catch((error: unknown) => {
    throw guardErrorOf(error, fence)
  })
  if (row === null) return null
  // Each fence has its own statement, so that an error names the lock that is stale.
  for (const other of others) {
    await queryRow(queries, 'SELECT holdfast_guard($1, $2)::text', [other.resource, other.token]).catch(
      (error: unknown) => {
        throw guardErrorOf(error, other)
      },
    )
  }
  return { installation: String(row['installation']), id: String(row['transaction']) }
}

/**
 * Returns the calls that make the server end a session whose holder has stalled. `holdfast_guard_transaction` explains
 * them. We do not call that function, because a database may have only the guard of an earlier release.
 */
function stallLimits(idleMs: number): string[] {
  const timeoutMs = Math.ceil(idleMs)
  const keepaliveSeconds = Math.min(Math.ceil(timeoutMs / 3000), keepaliveMaxSeconds)
  const settings = {
    idle_in_transaction_session_timeout: timeoutMs,
    tcp_user_timeout: timeoutMs,
    ...(timeoutMs === 0 ? {} : { tcp_keepalives_idle: keepaliveSeconds, tcp_keepalives_interval: keepaliveSeconds }),
  }
  return Object.entries(settings).map(([name, value]) => `set_config('${name}', '${value}', true)`)
}

async function commit(
  client: PostgresQueries,
  fence: Fence,
  {
    id,
    control,
    gated,
  }: { readonly id: string; readonly control: TransactionControl; readonly gated: GatedConnection },
): Promise<void> {
  const details = { resource: fence.resource, token: fence.token }
  const failed = (cause?: unknown): GuardError => {
    const why =
      'the transaction was rolled back, because a statement failed and the work did not rethrow its error: nothing was written'
    return new GuardError('not_committed', why, { details, cause })
  }
  const open = await queryRow(client, 'SELECT pg_current_xact_id_if_assigned()::text AS transaction').catch(
    async (error: unknown) => {
      await gated.close(() => rollBack(control))
      throw errorWithState(failedTransactionState, error) !== null ? failed(error) : error
    },
  )
  if (open?.['transaction'] !== id) {
    await gated.close(() => rollBack(control))
    const why =
      'the work ended the transaction itself, so its later writes were not guarded: do not COMMIT or ROLLBACK in the work'
    throw new GuardError('transaction_ended', why, { details })
  }
  // The gate closes only now, because a statement that still precedes the COMMIT is guarded.
  await gated.close(async () => {
    const result = await control.commit()
    if (!(await isCommitted(client, result, id))) throw failed()
  })
}

/**
 * After a failed statement, COMMIT rolls back and returns the tag ROLLBACK. If the library hides the tag, ask the
 * server.
 */
async function isCommitted(client: PostgresQueries, result: unknown, transaction: string): Promise<boolean> {
  const command: unknown = Object(result).command
  if (typeof command === 'string') return command === 'COMMIT'
  const row = await queryRow(client, 'SELECT pg_xact_status($1::text::xid8) AS status', [transaction])
  return row?.['status'] === 'committed'
}

/** Rolls back and ignores errors, so that the original error is reported. A broken connection fails at its next use. */
async function rollBack(control: TransactionControl): Promise<void> {
  try {
    await control.rollBack()
  } catch {
    // If the connection is lost, the server rolls back by itself.
  }
}
