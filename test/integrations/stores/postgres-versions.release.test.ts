// Tests the guard's SQL on the oldest and the newest PostgreSQL, and together with the guards of the latest release.
import { execFileSync } from 'node:child_process'
import { cpSync, chmodSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import t from 'tap'
import type { Test } from 'tap'
import type * as Guard from '../../../src/guard/index.ts'
import { interpreter, pythonEnvironment } from '../../support/toolchains/python.ts'
import { current, fileOf, latestRelease, pythonPathOf } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { startPgBouncer, startPostgres } from '../../support/stores/postgres-server.ts'
import type { PostgresServer } from '../../support/stores/postgres-server.ts'
import { testRequiredGuard } from './required-guard.ts'
import { testStallLimits } from './stall-limits.ts'
import { testTokenProtection } from './token-protection.ts'

t.setTimeout(600_000)

const guardOf = (build: Build): Promise<typeof Guard> => import(fileOf(build, 'guard/index.js'))

/** Copies an installation out of the checkout, which the server's user may be unable to read. */
function install(t: Test, version: number): string {
  const directory = temporaryDirectory(t)
  chmodSync(directory, 0o755)
  cpSync(join(root, `node_modules/.cache/holdfast-postgres/${version}`), directory, {
    recursive: true,
    verbatimSymlinks: true,
  })
  return join(directory, 'bin')
}

const pythonWriter = `
import os, sys, holdfast, psycopg
from holdfast.postgres import guard_transaction
for token in (int(sys.argv[1]), int(sys.argv[1]) - 1):
    try:
        with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
            guard_transaction(connection, resource="ledger", token=token)
            connection.execute("INSERT INTO ledger VALUES (1)")
        print("written")
    except holdfast.StaleToken:
        print("stale")
`

let token = 100

/** Checks that the Node.js and Python guards of a build accept a holder and reject a former one. */
async function testGuards(t: Test, build: Build, url: string): Promise<void> {
  const { guardedTransaction } = await guardOf(build)
  const pool = new pg.Pool({ connectionString: url })
  const write = (token: number): Promise<unknown> =>
    guardedTransaction(pool, { resource: 'ledger', token }, (client) => client.query('INSERT INTO ledger VALUES (1)'))
  await t.resolves(write(++token))
  await t.rejects(write(token - 1), { code: 'token_stale' })
  await pool.end()
  const env = { ...pythonEnvironment, PYTHONPATH: pythonPathOf(build, temporaryDirectory(t)), DATABASE_URL: url }
  const printed = execFileSync(interpreter, ['-c', pythonWriter, String(++token)], { env, encoding: 'utf8' })
  t.equal(printed, 'written\nstale\n')
}

async function testLatestRelease(t: Test, server: PostgresServer): Promise<void> {
  const admin = await server.connect()
  await admin.query('CREATE ROLE application LOGIN')
  const direct = server.url.replace('holdfast@', 'application@')
  const urls = { directly: direct, 'behind PgBouncer': await startPgBouncer(t, server, 'application') }

  const earlier = await guardOf(latestRelease)
  const ours = await guardOf(current)
  await admin.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE ledger (n int)')
  await earlier.installPostgresGuard(admin)
  await admin.query(`GRANT USAGE ON SCHEMA public TO application; GRANT INSERT ON ledger TO application;
      GRANT SELECT, INSERT, UPDATE ON holdfast_tokens TO application`)
  for (const [route, url] of Object.entries(urls))
    await t.test(`our libraries work on the SQL of ${latestRelease.version}, ${route}`, (t) =>
      testGuards(t, current, url),
    )

  await ours.installPostgresGuard(admin)
  await admin.query("SELECT holdfast_require_guard('ledger', 'ledger')")
  await earlier.installPostgresGuard(admin)
  for (const [route, url] of Object.entries(urls)) {
    await t.test(`the installer and the libraries of ${latestRelease.version} work on our SQL, ${route}`, async (t) => {
      await testGuards(t, latestRelease, url)
      const pool = new pg.Pool({ connectionString: url })
      const write = 'INSERT INTO ledger VALUES (1)'
      for (let round = 0; round < 4; round++) {
        await t.resolves(pool.query(`SELECT holdfast_guard_transaction('ledger', ${token}, '30s'); ${write}`))
        await t.rejects(pool.query(write), { code: 'LK428' })
      }
      await pool.end()
    })
  }
}

for (const version of [13, 18]) {
  await t.test(`PostgreSQL ${version}`, async (t) => {
    const server = await startPostgres(t, { bin: install(t, version) })
    await t.test('tables that require the guard', (t) => testRequiredGuard(t, server))
    await t.test('limits for a stalled holder', (t) => testStallLimits(t, server))
    await t.test('omitted and dropped tokens', (t) => testTokenProtection(t, server))
    await t.test('the latest release, for a role that owns nothing', (t) => testLatestRelease(t, server))
  })
}
