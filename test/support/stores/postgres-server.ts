// Starts a PostgreSQL server for one test. It runs with fsync off, since no test simulates a power failure.
import { execFileSync } from 'node:child_process'
import { chownSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import type { Test } from 'tap'
import { pgBouncerProgram, postgresProgram, postgresUser } from './programs.ts'
import { ServerProcess } from '../processes/server-process.ts'
import { freePort } from '../processes/process-cluster.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export interface PostgresServer {
  readonly process: ServerProcess
  readonly url: string
  /** Opens a new connection, which is closed when the test ends. */
  connect(): Promise<pg.Client>
  pool(): pg.Pool
}

/** `bin` is the directory of another PostgreSQL's programs. The default is Debian's. */
export async function startPostgres(t: Test, { bin }: { bin?: string } = {}): Promise<PostgresServer> {
  const program = (name: string): string => (bin === undefined ? postgresProgram(name) : join(bin, name))
  const folder = temporaryDirectory(t)
  const user = postgresUser()
  if (user !== undefined) chownSync(folder, user.uid, user.gid)
  const data = join(folder, 'data')
  const initdbArgs = ['-D', data, '-U', 'holdfast', '-A', 'trust', '-E', 'UTF8', '--no-locale', '--no-sync']
  execFileSync(program('initdb'), initdbArgs, { stdio: ['ignore', 'ignore', 'inherit'], cwd: folder, ...user })
  const port = await freePort()
  const settings = [
    `port=${port}`,
    'listen_addresses=127.0.0.1',
    `unix_socket_directories=${folder}`,
    'fsync=off',
    'max_connections=400',
  ]
  const address = { host: '127.0.0.1', port, user: 'holdfast', database: 'postgres' }
  const server = new ServerProcess(t, {
    name: 'postgres',
    program: program('postgres'),
    args: ['-D', data, ...settings.flatMap((setting) => ['-c', setting])],
    folder,
    // SIGINT requests a fast shutdown, which terminates open connections.
    stopSignal: 'SIGINT',
    ...(user === undefined ? {} : { user }),
    isReady: () => acceptsConnections(address),
  })
  await server.start()
  // Wait for connections to close before stopping the server. A pool's `end` resolves earlier, and a terminated
  // connection would then throw an unhandled error.
  t.teardown(() => untilUnused(address))
  return {
    process: server,
    url: `postgres://holdfast@127.0.0.1:${port}/postgres`,
    connect: async () => {
      const client = new pg.Client(address)
      // The client emits `error` if the server stops or ends the session. The test sees that failure in its queries.
      client.on('error', () => {})
      await client.connect()
      t.teardown(() => client.end())
      return client
    },
    pool: () => {
      const pool = new pg.Pool({ ...address, max: 8 })
      pool.on('error', () => {})
      t.teardown(() => pool.end())
      return pool
    },
  }
}

/** Starts PgBouncer in transaction mode, and returns its URL. It uses its server connections in turn. */
export async function startPgBouncer(t: Test, server: PostgresServer, role = 'holdfast'): Promise<string> {
  const folder = temporaryDirectory(t)
  const user = postgresUser()
  if (user !== undefined) chownSync(folder, user.uid, user.gid)
  const port = await freePort()
  const settings = [
    '[databases]',
    `postgres = host=127.0.0.1 port=${new URL(server.url).port} user=${role}`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = any',
    'pool_mode = transaction',
    'server_round_robin = 1',
    // Prisma 8 sends this parameter, which PgBouncer 1.18 rejects by default.
    'ignore_startup_parameters = options',
  ]
  writeFileSync(join(folder, 'pgbouncer.ini'), settings.join('\n'))
  const url = `postgres://holdfast@127.0.0.1:${port}/postgres`
  const pooler = new ServerProcess(t, {
    name: 'pgbouncer',
    program: pgBouncerProgram,
    args: [join(folder, 'pgbouncer.ini')],
    folder,
    stopSignal: 'SIGTERM',
    ...(user === undefined ? {} : { user }),
    isReady: () => acceptsConnections({ connectionString: url }),
  })
  await pooler.start()
  return url
}

/**
 * Resolves when a session waits for a lock. `observer` must not be in a transaction, or its view would never change.
 */
export async function untilOneWaits(observer: pg.Client): Promise<void> {
  const waiting = "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
  while ((await observer.query(waiting)).rowCount === 0) await new Promise((resolve) => setTimeout(resolve, 10))
}

async function untilUnused(address: pg.ClientConfig): Promise<void> {
  const observer = new pg.Client(address)
  await observer.connect()
  const others = "SELECT FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()"
  while ((await observer.query(others)).rowCount !== 0) await new Promise((resolve) => setTimeout(resolve, 10))
  await observer.end()
}

async function acceptsConnections(address: pg.ClientConfig): Promise<boolean> {
  const client = new pg.Client(address)
  client.on('error', () => {})
  try {
    await client.connect()
    await client.end()
    return true
  } catch {
    return false
  }
}
