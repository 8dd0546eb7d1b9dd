// Stalls holders that get their locks from a real node: Python's under each kind of lock, and those of the recipes that
// the manual prints for multi-locks. Only the timeouts of the recipes are changed.
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type pg from 'pg'
import t from 'tap'
import type { Test } from 'tap'
import { LockClient } from '../../../../src/client/index.ts'
import { guardedTransaction } from '../../../../src/guard/index.ts'
import type { PostgresQueries } from '../../../../src/guard/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { build } from '../../../support/toolchains/go.ts'
import { compile, quickStart } from '../../../support/toolchains/java.ts'
import { interpreter, pythonEnvironment } from '../../../support/toolchains/python.ts'
import { root } from '../../../support/checkout.ts'
import { pathWithCli } from '../../../support/docs/pages.ts'
import { printedCode } from '../../../support/docs/printed.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { replaceIn } from '../copied-code.ts'
import { pythonWithDrivers } from '../drivers.ts'
import { mysqlRecipeCode } from '../mysql-recipe.ts'
import { startMysql } from '../mysql-server.ts'
import { shortTimeoutSeconds } from '../scenarios/scenarios.ts'
import type { Adapter, Holder, Increment, Outcome } from './adapter.ts'
import { createMysqlCounters, mysql2Adapter } from './mysql.ts'
import { holderBehind, openPool, startPostgresCounters } from './postgres.ts'
import { startHolderProgram } from './program.ts'
import { startRelay } from './relay.ts'
import { judgeGuards } from './suite.ts'
import { takingOneLock, takingOver, ttlMs } from './takeover.ts'

t.setTimeout(1_800_000)

const blocksForMs = 4000
/** One stall shows that a recipe sets the idle timeout. The tests of single locks try it at every step. */
const oneTimeout = { endlessStallsMax: 1 }
const programs = join(root, 'test/integrations/stores/stalled-holders/grants')
const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const clusterEnvironment = { ...pythonEnvironment, HOLDFAST_ENDPOINTS: cluster.endpoints.join() }

const { admin, store, openRelay } = await startPostgresCounters(t)
await admin.query(`
  CREATE TABLE guard_calls (position serial, resource text);
  CREATE FUNCTION record_call() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO guard_calls (resource) VALUES (NEW.resource);
    RETURN NEW;
  END $$;
  CREATE TRIGGER record_call BEFORE INSERT ON holdfast_tokens FOR EACH ROW EXECUTE FUNCTION record_call()`)

type OpenHolder = (t: Test) => Promise<Holder>

function recipe(heading: string, language: string): string {
  return printedCode({ page: 'docs/guides/fencing/multi-locks.md', heading, language }).replace(/\b30s/, '4s')
}

function source(file: string, marker: string, code: string): string {
  return replaceIn(readFileSync(join(programs, file), 'utf8'), marker, code)
}

/** The names of a multi-lock, in the order of its request. The counter's lock is not the first in any order. */
function namesAround(counter: string): string[] {
  return [`${counter}/\u{1f600}`, `${counter}/\uff5e`, `Z/${counter}`, counter]
}

/** Gives a holder all the names of its multi-lock as the resource, with commas between them. */
function withAllNames(holder: Holder): Holder {
  return {
    increment: (increment) => holder.increment({ ...increment, resource: namesAround(increment.resource).join() }),
  }
}

async function addTo(counter: string, amount: number, transaction: PostgresQueries): Promise<void> {
  const connection = transaction as pg.PoolClient
  const { rows } = await connection.query('SELECT value FROM counters WHERE name = $1', [counter])
  await connection.query('UPDATE counters SET value = $2 WHERE name = $1', [counter, rows[0].value + amount])
}

function program(command: readonly string[]): OpenHolder {
  return async (t) => {
    const { relay, url } = await openRelay(t)
    const env = {
      ...clusterEnvironment,
      DATABASE_URL: url,
      JDBC_URL: `jdbc:postgresql://127.0.0.1:${relay.port}/postgres?user=holdfast&sslmode=disable`,
      PGSSLMODE: 'disable',
    }
    return startHolderProgram(t, { command, env, relay })
  }
}

const python = (kind: string): OpenHolder => program([interpreter, join(programs, 'holder.py'), kind])

const node: OpenHolder = async (t) => {
  const { relay, url } = await openRelay(t)
  const pool = openPool(t, url)
  // Unlike a client of the test cluster, this one is not told of a loss before its next renewal.
  const client = new LockClient({ endpoints: cluster.endpoints, onTrouble: () => {} })
  t.teardown(() => client.close({ timeoutMs: 1000 }))
  return holderBehind(relay, async ({ resource, amount }) => {
    const names = resource.split(',')
    const group = await client.acquireAll(names, { ttlMs })
    try {
      await guardedTransaction(pool, { ...group, idleMs: 4000 }, (tx) => addTo(names.at(-1) ?? '', amount, tx))
    } finally {
      await group.release().catch((error: { code?: string }) => {
        if (error.code !== 'lock_lost') throw error
      })
    }
  })
}

/** Runs the printed command and script, with the counter and its locks instead of the accounts. */
const shell: OpenHolder = async (t) => {
  const { relay, url } = await openRelay(t)
  const cwd = temporaryDirectory(t)
  const env = { ...process.env, ...clusterEnvironment, PATH: pathWithCli(cwd), DATABASE_URL: url, PGSSLMODE: 'disable' }

  function run({ resource, amount }: Increment): Promise<Outcome> {
    const names = resource.split(',')
    const counter = `name = '${names.at(-1)}'`
    const work = `SELECT value FROM counters WHERE ${counter} \\gset
      UPDATE counters SET value = :value + ${amount} WHERE ${counter};\n`
    const script = replaceIn(recipe('Shell', 'sql'), "'accounts/42', 'accounts/17'", `'${names.join("', '")}'`)
    writeFileSync(join(cwd, 'transfer.sql'), script.replace(/(^UPDATE .*\n)+/m, work))
    const printed = recipe('Shell', 'console').replace('$ ', '')
    const command = replaceIn(printed, 'accounts/42 --also accounts/17', `--ttl 10m ${names.join(' --also ')}`)
    // The exit code also reports a loss that the release has found, so the outcome is taken from the output of psql.
    return new Promise((resolve, reject) =>
      execFile('sh', ['-c', command], { cwd, env }, (_error, output, errors) => {
        if (/^COMMIT$/m.test(output)) resolve('acknowledged')
        else if (errors.includes('is stale for')) resolve('stale')
        else reject(new Error(errors))
      }),
    )
  }
  return { increment: (increment) => relay.during(increment, () => run(increment)) }
}

async function go(): Promise<OpenHolder> {
  const directory = join(root, 'test/clients/go/guide')
  const files = { [join(directory, 'main.go')]: source('holder.go', '// THE RECIPE', recipe('Go', 'go')) }
  return program([await build(t, directory, files)])
}

async function java(): Promise<OpenHolder> {
  const sources = { Holder: source('Holder.java', '// THE RECIPE', recipe('Java', 'java')) }
  const classPath = await compile(t, sources, [join(root, 'node_modules/.cache/holdfast-drill/*')])
  return program(['java', ...quickStart, '-cp', classPath, 'Holder'])
}

/** The former holder has a multi-lock, and its successor takes over one of the locks. */
function multiLockAdapter(name: string, openFormer: OpenHolder): Adapter {
  return {
    name,
    blocksForMs,
    ...store,
    async openHolder(t, role) {
      if (role === 'former') return withAllNames(await openFormer(t))
      const { relay, url } = await openRelay(t)
      const pool = openPool(t, url)
      const holder = holderBehind(relay, ({ resource, token, amount }) =>
        guardedTransaction(pool, { resource, token }, (tx) => addTo(resource, amount, tx)),
      )
      return takingOneLock(cluster, holder)
    },
  }
}

/** Also checks that each holder locks the rows of the tokens in one order, so that they cannot deadlock each other. */
async function judgeMultiLocks(t: Test, holders: Readonly<Record<string, OpenHolder>>): Promise<void> {
  const adapters = Object.entries(holders).map(([name, open]) => multiLockAdapter(name, open))
  await judgeGuards(t, adapters, oneTimeout)
  for (const adapter of adapters) {
    const holder = await adapter.openHolder(t, 'former')
    const resource = `counter-${randomUUID()}`
    await store.createCounter?.(resource)
    await admin.query('TRUNCATE guard_calls')
    await holder.increment({ resource, token: 1, amount: 1, step: async () => {} })
    const { rows } = await admin.query('SELECT array_agg(resource ORDER BY position) AS names FROM guard_calls')
    // A locale would put the capital letter last, and UTF-16 would put the emoji before the fullwidth tilde.
    const sorted = [`Z/${resource}`, resource, `${resource}/\uff5e`, `${resource}/\u{1f600}`]
    t.same(rows[0].names, sorted, `${adapter.name} guards the locks in the order of their UTF-8 bytes`)
  }
}

function pythonAdapter(kind: string, lockOf?: (resource: string) => string): Adapter {
  return {
    name: kind,
    blocksForMs,
    ...store,
    async openHolder(t, role) {
      const holder = await python(kind)(t)
      return role === 'former' ? holder : takingOver(cluster, holder, lockOf)
    },
  }
}

await t.test("Python's guard fences every lock of a multi-lock", (t) =>
  judgeMultiLocks(t, { Python: python('multi-lock') }),
)

await t.test("Python's guard fences a leader, a partition and a run", (t) =>
  judgeGuards(
    t,
    [pythonAdapter('election'), pythonAdapter('partition', (group) => `${group}/partitions/0`), pythonAdapter('run')],
    oneTimeout,
  ),
)

await t.test('the recipes for PostgreSQL fence every lock of a multi-lock', async (t) =>
  judgeMultiLocks(t, { 'Node.js': node, Go: await go(), Java: await java(), shell }),
)

await t.test('the recipe for MySQL fences every lock of a multi-lock', async (t) => {
  const server = await startMysql(t, 'mariadb')
  const counters = await createMysqlCounters(t, server)
  const singleLock = mysql2Adapter(server, counters, 1)
  const recipes = `${mysqlRecipeCode('python', shortTimeoutSeconds)}\n${recipe('MySQL and MariaDB', 'python')}`
  const command = [pythonWithDrivers, '-c', source('mysql_holder.py', '# THE RECIPES', recipes)]
  const adapter: Adapter = {
    name: 'SQLAlchemy',
    ...counters,
    async openHolder(t, role) {
      if (role === 'successor') return takingOneLock(cluster, await singleLock.openHolder(t, role))
      const relay = await startRelay(t, server.port)
      const env = { ...clusterEnvironment, MYSQL_PORT: String(relay.port) }
      return withAllNames(startHolderProgram(t, { command, env, relay }))
    },
  }
  await judgeGuards(t, [adapter], oneTimeout)
})
