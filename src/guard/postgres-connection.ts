// Inspects a PostgreSQL session through the client that the caller passed in: whether it is in a transaction, whether it
// has ended, and which error it raised. An object that postgres-libraries.ts does not recognize may also be a pool, so
// it is probed.
import { GuardError } from './errors.ts'
import { hasMethod, describeValue } from './arguments.ts'

/** The subset of a `pg` client or pool that the guard uses. Many libraries built on `pg` also provide it. */
export interface PostgresQueries {
  query(text: string, values?: unknown[]): Promise<unknown>
}

/** The subset of a `pg.Pool` that `guardedTransaction` uses. */
export interface PostgresPool<Client extends PostgresQueries> {
  readonly totalCount: number
  readonly idleCount: number
  connect(): Promise<Client & { release(destroy?: boolean): void }>
  /** The guard does not call this form. TypeScript needs it to infer the type of the connection. */
  connect(callback: never): void
}

export type PostgresRow = Readonly<Record<string, unknown>>

/** Runs a query and returns its first row, or null. `pg` returns `{ rows }`; many other libraries return an array. */
export async function queryRow(
  queries: PostgresQueries,
  text: string,
  values?: unknown[],
): Promise<PostgresRow | null> {
  const result = await queries.query(text, values)
  const rows: unknown = Array.isArray(result) ? result : Object(result).rows
  if (Array.isArray(rows)) return rows[0] ?? null
  throw new GuardError('invalid_option', `a query must resolve to rows or { rows }, not to ${describeValue(result)}`)
}

/**
 * Sets a transaction-local marker, which outlives this statement only inside an open transaction. The statement also
 * fails if the guard is not installed, before we have opened a transaction that would need a rollback.
 */
const markOpen = `SELECT set_config('holdfast.open', $1, true), pg_backend_pid() AS backend,
  'holdfast_guard(text, bigint)'::regprocedure::text`

/** An SQL condition that is true inside the transaction marked by `markTransaction`. `$1` is the marker. */
export const isMarkedOpen = "current_setting('holdfast.open', true) IS NOT DISTINCT FROM $1"

/** Marks the open transaction of this connection, if there is one. */
export async function markTransaction(queries: PostgresQueries, mark: string): Promise<void> {
  await queryRow(queries, markOpen, [mark])
}

/**
 * Like `markTransaction`, for an object of unknown type. Throws `invalid_option` if it behaves like a pool. No probe can
 * tell a pool with only one available connection from a single connection.
 */
export async function probeAndMark(client: PostgresQueries, mark: string): Promise<void> {
  // A pool of size one behaves like a single connection until it replaces that connection, so only its properties
  // reveal it.
  if ('totalCount' in client && 'idleCount' in client) throw poolError()
  const query = (): Promise<PostgresRow | null> => queryRow(client, markOpen, [mark])
  // A connection runs concurrent queries in sequence on one backend. A pool sends the second query to another backend.
  const [one, other] = await Promise.all([query(), query()])
  if (one?.['backend'] !== other?.['backend'] && (await runsConcurrently(client))) throw poolError()
}

/**
 * Whether a query can overtake an earlier one. Behind a pooler such as PgBouncer, one connection may use several
 * backends in turn, but never two at once.
 */
async function runsConcurrently(client: PostgresQueries): Promise<boolean> {
  const now = 'extract(epoch FROM clock_timestamp())::float8'
  const [slow, next] = await Promise.all([
    queryRow(client, `SELECT pg_sleep(0.2)::text, ${now} AS ended`),
    queryRow(client, `SELECT ${now} AS begun`),
  ])
  return Number(next?.['begun']) < Number(slow?.['ended'])
}

function poolError(): GuardError {
  const why =
    'this object sends queries to several connections, but a transaction needs a single one: take a connection from the pool'
  return new GuardError('invalid_option', why)
}

/**
 * Listens for the end of a PostgreSQL session, which the server may terminate at any time. `pg` reports that as an
 * `error` event, which crashes the process if unhandled, and a pool does not listen on checked-out connections.
 */
export class SessionWatch {
  readonly #client: unknown
  readonly #onEnd: (error: Error) => void
  #end: Error | null = null
  readonly #listener = (error: Error): void => {
    if (this.#end !== null) return
    this.#end = error
    this.#onEnd(error)
  }

  constructor(client: unknown, onEnd: (error: Error) => void = () => {}) {
    this.#client = client
    this.#onEnd = onEnd
    if (hasMethod(client, 'on') && hasMethod(client, 'off')) Object(client).on('error', this.#listener)
  }

  /** The error that ended the session, or null if the session is alive or the client emits no such events. */
  get end(): Error | null {
    return this.#end
  }

  /** Removes the listener, unless the session has ended: a dead connection may emit further errors. */
  stop(): void {
    if (this.#end === null && hasMethod(this.#client, 'off')) Object(this.#client).off('error', this.#listener)
  }
}

export interface PostgresError {
  readonly message: string
  readonly detail?: unknown
}

/** Finds the PostgreSQL error with this SQLSTATE in `error` or its causes, since some libraries wrap errors. */
export function errorWithState(state: string, error: unknown): PostgresError | null {
  let found = Object(error)
  for (let depth = 0; depth < 8; depth++) {
    if (found.code === state) return found
    // The native engine of Prisma 6 and earlier appends the server's detail to the message.
    if (found.meta?.code === state) return { message: String(found.meta.message), detail: found.meta.message }
    // Prisma 7 keeps the server's fields in a plain object at `meta.driverAdapterError.cause`.
    found = Object(found.cause ?? found.meta?.driverAdapterError)
  }
  return null
}
