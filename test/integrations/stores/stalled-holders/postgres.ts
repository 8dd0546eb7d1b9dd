// Counters in PostgreSQL, for the adapters of its guard.
import pg from 'pg'
import type { Test } from 'tap'
import { guardErrorOf, installPostgresGuard, isGuardError } from '../../../../src/guard/index.ts'
import { startPostgres } from '../../../support/stores/postgres-server.ts'
import type { Adapter, Holder, Increment, Outcome } from './adapter.ts'
import { startRelay } from './relay.ts'
import type { Relay } from './relay.ts'

export interface PostgresCounters {
  readonly admin: pg.Pool
  /** The members of an adapter that are the same for every holder. */
  readonly store: Pick<Adapter, 'createCounter' | 'readCounter' | 'isHolderWaiting'>
  /** Starts a relay, and returns it with the URL of the database behind it. */
  readonly openRelay: (t: Test) => Promise<{ relay: Relay; url: string }>
}

/** Starts a server with the guard and the table `counters`. */
export async function startPostgresCounters(t: Test): Promise<PostgresCounters> {
  const server = await startPostgres(t)
  const admin = server.pool()
  await installPostgresGuard(admin)
  await admin.query('CREATE TABLE counters (name text PRIMARY KEY, value integer NOT NULL, fencing_token bigint)')
  return {
    admin,
    store: {
      createCounter: async (name) => void (await admin.query('INSERT INTO counters VALUES ($1, 0, 1)', [name])),
      readCounter: async (name) =>
        (await admin.query('SELECT value FROM counters WHERE name = $1', [name])).rows[0].value,
      isHolderWaiting: async () => (await admin.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount !== 0,
    },
    openRelay: async (t) => {
      const url = new URL(server.url)
      const relay = await startRelay(t, Number(url.port))
      url.port = String(relay.port)
      return { relay, url: url.href }
    },
  }
}

/** Returns a holder in this process, whose `work` throws the guard's error if its token is stale. */
export function holderBehind(relay: Relay, work: (increment: Increment) => Promise<unknown>): Holder {
  async function run(increment: Increment): Promise<Outcome> {
    try {
      await work(increment)
      return 'acknowledged'
    } catch (error) {
      const converted = guardErrorOf(error, increment)
      if (isGuardError(converted) && converted.code === 'token_stale') return 'stale'
      throw error
    }
  }
  return { increment: (increment) => relay.during(increment, () => run(increment)) }
}

/** Returns a pool that survives when the server ends one of its sessions. */
export function openPool(t: Test, url: string): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 })
  pool.on('error', () => {})
  pool.on('connect', (connection) => connection.on('error', () => {}))
  t.teardown(() => pool.end())
  return pool
}
