// Stalls the transactions that the manual prints for each language. They bill an invoice, so the price is the counter plus
// the amount, and a trigger stores each charge in the counter. Only their idle timeout is shortened.
import { randomUUID } from 'node:crypto'
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import type { Test } from 'tap'
import { guardOpenTransaction } from '../../../../src/guard/index.ts'
import { workDirectory } from '../../../search/drill/ledger.ts'
import { build } from '../../../support/toolchains/go.ts'
import { compile, quickStart } from '../../../support/toolchains/java.ts'
import { interpreter, pythonEnvironment } from '../../../support/toolchains/python.ts'
import { root } from '../../../support/checkout.ts'
import { transactionGuide } from '../../../support/docs/pages.ts'
import { printedCode } from '../../../support/docs/printed.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import type { Adapter } from './adapter.ts'
import { holderBehind, openPool, startPostgresCounters } from './postgres.ts'
import { startHolderProgram } from './program.ts'
import { findViolation, judgeGuards } from './suite.ts'

t.setTimeout(1_800_000)

const blocksForMs = 4000
const programs = join(root, 'test/integrations/stores/stalled-holders/billing')
const readProgram = (file: string): string => readFileSync(join(programs, file), 'utf8')

function recipe(heading: string, language: string): string {
  return printedCode({ page: transactionGuide, heading, language }).replace(/\b30(s|_000|\))/, '4$1')
}

const { admin, store, openRelay } = await startPostgresCounters(t)
await admin.query(recipe('Tables', 'sql'))
await admin.query(`
  CREATE FUNCTION price(invoice text) RETURNS integer LANGUAGE sql AS $$
    SELECT value + split_part(invoice, ' ', 2)::integer FROM counters WHERE name = split_part(invoice, ' ', 1) $$;
  CREATE FUNCTION store_charge() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    UPDATE counters SET value = NEW.amount WHERE name = split_part(NEW.invoice, ' ', 1);
    RETURN NULL;
  END $$;
  CREATE TRIGGER store_charge AFTER INSERT ON charges FOR EACH ROW EXECUTE FUNCTION store_charge();
  SELECT holdfast_require_guard('invoices', 'counter-*'), holdfast_require_guard('charges', 'counter-*')`)

function program(name: string, command: readonly string[], cwd = root): Adapter {
  return {
    name,
    blocksForMs,
    ...store,
    async openHolder(t) {
      const { relay, url } = await openRelay(t)
      const env = {
        ...pythonEnvironment,
        DATABASE_URL: url,
        JDBC_URL: `jdbc:postgresql://127.0.0.1:${relay.port}/postgres?user=holdfast`,
        PGSSLMODE: 'disable',
      }
      return startHolderProgram(t, { command, cwd, env, relay })
    },
  }
}

const node: Adapter = {
  name: 'Node.js',
  blocksForMs,
  ...store,
  async openHolder(t) {
    const { relay, url } = await openRelay(t)
    const directory = temporaryDirectory(t)
    mkdirSync(join(directory, 'node_modules'))
    symlinkSync(root, join(directory, 'node_modules/holdfast'))
    const app = `export let pool
      export const usePool = (given) => (pool = given)
      export const fetchPrice = async (invoice) => (await pool.query('SELECT price($1)', [invoice])).rows[0].price`
    writeFileSync(join(directory, 'package.json'), '{ "type": "module" }')
    writeFileSync(join(directory, 'app.js'), app)
    writeFileSync(join(directory, 'recipe.js'), `${recipe('Node.js', 'js')}\nexport { usePool } from './app.js'`)
    const { bill, usePool } = await import(pathToFileURL(join(directory, 'recipe.js')).href)
    usePool(openPool(t, url))
    return holderBehind(relay, ({ resource, token, amount }) =>
      bill({ lock: { name: resource }, token }, `${resource} ${amount}`),
    )
  },
}

function python(heading: string): Adapter {
  const directory = temporaryDirectory(t)
  cpSync(join(programs, 'holder.py'), join(directory, 'holder.py'))
  for (const file of ['__init__.py', 'models.py'])
    cpSync(join(workDirectory, 'reports', file), join(directory, 'reports', file))
  writeFileSync(join(directory, 'recipe.py'), recipe(heading, 'python'))
  return program(heading, [interpreter, 'holder.py', heading], directory)
}

function orm(pattern: string): Adapter {
  return program(`SQLAlchemy's ORM, ${pattern}`, [interpreter, join(programs, 'orm_holder.py'), pattern])
}

function psql(): Adapter {
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'recipe.sh'), recipe('psql', 'sh'))
  const price = `#!/bin/sh\nexec psql "$DATABASE_URL" -AqtXc "SELECT price('$1')"\n`
  writeFileSync(join(directory, 'price.sh'), price, { mode: 0o755 })
  return program('psql', ['sh', join(programs, 'holder.sh')], directory)
}

async function go(): Promise<Adapter> {
  const directory = join(root, 'test/clients/go/guide')
  const source = readProgram('holder.go').replace('// THE RECIPE', () => recipe('Go', 'go'))
  return program('Go', [await build(t, directory, { [join(directory, 'main.go')]: source })])
}

async function java(): Promise<Adapter[]> {
  const source = readProgram('Holder.java')
    .replace('// THE SPRING RECIPE', () => recipe('Spring', 'java'))
    .replace('// THE JDBC RECIPE', () => recipe('JDBC', 'java'))
  const classPath = await compile(t, { Holder: source }, [join(root, 'node_modules/.cache/holdfast-drill/*')])
  const withoutLog = '-Dslf4j.provider=org.slf4j.helpers.NOP_FallbackServiceProvider'
  return ['Spring', 'JDBC'].map((name) =>
    program(name, ['java', ...quickStart, withoutLog, '-cp', classPath, 'Holder', name]),
  )
}

/** Also checks the path on which a recipe finds its invoice, and so only reads. */
async function judgeRecipes(t: Test, adapters: readonly Adapter[]): Promise<void> {
  await judgeGuards(t, adapters)
  for (const adapter of adapters) {
    const holder = await adapter.openHolder(t, 'successor')
    const resource = `counter-${randomUUID()}`
    await store.createCounter?.(resource)
    const bill = (token: number) => holder.increment({ resource, token, amount: 1, step: async () => {} })
    const outcomes = [await bill(33), await bill(34), await bill(33)]
    t.same(outcomes, ['acknowledged', 'acknowledged', 'stale'], `${adapter.name} commits its token after a mere read`)
  }
}

await t.test('the recipes for Node.js and psql lose no update and block no successor', (t) =>
  judgeRecipes(t, [node, psql()]),
)

await t.test('the recipes for Python lose no update and block no successor', async (t) => {
  await judgeRecipes(t, ['SQLAlchemy', 'Django', 'asyncio'].map(python))
  await judgeGuards(t, [orm('committed read')])
})

await t.test('the recipes for Go and Java lose no update and block no successor', async (t) =>
  judgeRecipes(t, [await go(), ...(await java())]),
)

await t.test("with SQLAlchemy's ORM, an uncommitted read loses an update", async (t) => {
  t.match(await findViolation(t, orm('uncommitted read')), /^acknowledged \d+, stored \d+/)
})

await t.test('a transaction without an idle timeout blocks its successor', async (t) => {
  const unbounded: Adapter = {
    name: 'no timeout',
    blocksForMs: 0,
    ...store,
    async openHolder(t) {
      const { relay, url } = await openRelay(t)
      const connection = await openPool(t, url).connect()
      t.teardown(() => connection.release())
      return holderBehind(relay, async ({ resource, token, amount }) => {
        await connection.query('BEGIN')
        try {
          await guardOpenTransaction(connection, { resource, token })
          await connection.query('UPDATE counters SET value = value + $2 WHERE name = $1', [resource, amount])
        } finally {
          await connection.query('COMMIT')
        }
      })
    },
  }
  t.match(await findViolation(t, unbounded), /^a holder was still blocked/)
})

await t.test("with a token in each row, SQLAlchemy's ORM loses no update, and must write the column", async (t) => {
  await admin.query("SELECT holdfast_guard_table('counters')")
  await judgeGuards(t, [orm('forced column')])
  await t.rejects(findViolation(t, orm('assigned column')), /must set fencing_token/)
})
