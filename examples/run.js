// `npm run example NAME` runs an example against the cluster in HOLDFAST_ENDPOINTS. If that variable is unset, it
// starts a temporary in-process cluster; likewise a temporary database for DATABASE_URL. The examples themselves use
// the package like any other program.
import { spawn } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

const folder = import.meta.dirname
const [name = ''] = process.argv.slice(2)
const start = ['start.js', 'start.sh'].map((file) => join(folder, name, file)).find((file) => existsSync(file))
if (name === '' || start === undefined) {
  const names = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  process.stderr.write(`usage: npm run example NAME, one of: ${names.map((entry) => entry.name).join(', ')}\n`)
  process.exit(2)
}

// These need the other clients' sources or the development dependencies, which an installed package does not have.
const needClone = ['go-workers', 'group-membership', 'guarded-row', 'java-workers', 'python-workers', 'redis-failover']
if (needClone.includes(name)) await import('../scripts/require-clone.mjs')

const environment = { ...process.env }
/** Cleanup functions for the temporary cluster and database. They run in reverse order. */
const stops = []
const startsItsOwnNodes = ['group-membership', 'redis-failover', 'split-brain'].includes(name)
if (!startsItsOwnNodes) environment.HOLDFAST_ENDPOINTS ??= await startCluster()
if (['guarded-row', 'java-workers'].includes(name)) environment.DATABASE_URL ??= await startDatabase()
const program = start.endsWith('.js') ? process.execPath : 'bash'
const child = spawn(program, [start], { stdio: 'inherit', env: environment })
process.exitCode = await new Promise((resolve) => child.once('exit', (code) => resolve(code ?? 1)))
for (const stop of stops.reverse()) await stop()

async function startCluster() {
  const { TestCluster } = await import('holdfast/testing')
  const cluster = await TestCluster.start({ nodes: 3 })
  stops.push(() => cluster.stop())
  return cluster.endpoints.join(',')
}

/** Starts a temporary PostgreSQL server from Debian's packages, as the guard tests do. */
async function startDatabase() {
  const { startPostgres } = await import('../test/support/stores/postgres-server.ts')
  try {
    return (await startPostgres({ teardown: (stop) => stops.push(stop) })).url
  } catch (error) {
    process.stderr.write(
      `This example needs PostgreSQL: apt-get install postgresql, or set DATABASE_URL to a database to write to,\n` +
        `postgres://user@127.0.0.1:5432/database (${error.message})\n`,
    )
    process.exit(2)
  }
}
