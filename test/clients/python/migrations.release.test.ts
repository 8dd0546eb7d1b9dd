// Runs the manual's recipe for migrations with Django and PostgreSQL, through an outage and a restore of the database.
// Django takes no lock of its own, so it relies on the recipe. A kept run is tested too, since the manual describes it.
import t from 'tap'
import type { Test } from 'tap'
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import pg from 'pg'
import { TestCluster } from '../../../src/testing/index.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'
import { postgresProgram } from '../../support/stores/programs.ts'
import { pathWithCli } from '../../support/docs/pages.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { environmentFor, exitOf } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { interpreter } from '../../support/toolchains/python.ts'

const options = { timeout: 300_000 }
t.setTimeout(600_000)

const recipe = printedCode({ page: 'docs/guides/jobs.md', heading: 'Migrations', language: 'console' }).slice(2)

/** The migration waits for the advisory lock 1, so that a test can keep it in progress. It fails if it runs twice. */
const project = (port: string): Readonly<Record<string, string>> => ({
  'manage.py': 'from django.core.management import execute_from_command_line\nexecute_from_command_line()',
  'settings.py': `INSTALLED_APPS = ["shop"]
DATABASES = {
    "default": {"ENGINE": "django.db.backends.postgresql", "NAME": "shop", "USER": "holdfast", "HOST": "127.0.0.1", "PORT": ${port}}
}`,
  'shop/__init__.py': '',
  'shop/migrations/__init__.py': '',
  'shop/migrations/0001_orders.py': `from django.db import migrations
class Migration(migrations.Migration):
    operations = [migrations.RunSQL(["SELECT pg_advisory_xact_lock(1)", "CREATE TABLE orders (id int)"])]`,
})

async function deploy(t: Test) {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const postgres = await startPostgres(t)
  const cwd = temporaryDirectory(t)
  const { port } = new URL(postgres.url)
  for (const [file, source] of Object.entries(project(port))) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true })
    writeFileSync(join(cwd, file), source)
  }
  const env = {
    ...environmentFor(cluster.endpoints.join()),
    PATH: [dirname(interpreter), pathWithCli(cwd), dirname(postgresProgram('psql'))].join(delimiter),
    DJANGO_SETTINGS_MODULE: 'settings',
    PGHOST: '127.0.0.1',
    PGPORT: port,
    PGUSER: 'holdfast',
  }
  const start = async (command: string) => {
    const child = spawnForTest('sh', ['-ec', `exec 2>&1; ${command}`], { cwd, env })
    const [{ code }, output] = await Promise.all([exitOf(child), text(child.stdout)])
    return { code, output }
  }
  const run = async (command: string): Promise<string> => {
    const { code, output } = await start(command)
    if (code !== 0) throw new Error(`${command} exited with ${code}:\n${output}`)
    return output.trim()
  }
  await run('createdb shop; pg_dump shop >backup.sql')
  return {
    postgres,
    client: cluster.client(),
    start,
    run,
    startReplicas: (command: string) => Promise.all([1, 2, 3].map(() => start(command))),
    isMigrated: async () => (await run(`psql shop -Atc "SELECT to_regclass('orders')"`)) === 'orders',
    restore: () => run('dropdb --force shop; createdb shop; psql shop <backup.sql'),
  }
}

const failed = { code: 1, output: /OperationalError/ }

t.test('the recipe migrates once, after an outage and again after a restore', { ...options }, async (t) => {
  const { postgres, client, start, startReplicas, isMigrated, restore } = await deploy(t)
  await postgres.process.stop()
  t.match(await startReplicas(recipe), [failed, failed, failed])
  await postgres.process.start()

  const blocker = new pg.Client(postgres.url.replace(/postgres$/, 'shop'))
  await blocker.connect()
  await blocker.query('SELECT pg_advisory_lock(1)')
  const replicas = startReplicas(recipe)
  await untilOneWaits(blocker)
  await until('two replicas wait for the first', async () => (await client.inspect('migrate')).queueLength === 2)
  await blocker.end()
  const results = await replicas
  t.match(results, [{ code: 0 }, { code: 0 }, { code: 0 }])
  t.equal(results.filter(({ output }) => output.includes('Applying shop.0001_orders')).length, 1)
  t.ok(await isMigrated())

  await restore()
  t.notOk(await isMigrated())
  t.match(await start(recipe), { code: 0 })
  t.ok(await isMigrated())
})

t.test('a kept run stays given up after an outage, and stays done after a restore', { ...options }, async (t) => {
  const { postgres, start, run, startReplicas, isMigrated, restore } = await deploy(t)
  const kept = (flags = ''): string => recipe.replace('--wait', `--once schema --keep --retry-delay 0 ${flags} --wait`)
  await postgres.process.stop()
  t.match(await startReplicas(kept()), [failed, failed, failed])
  await postgres.process.start()
  t.match(await start(kept('--max-attempts 8')), { code: 117 })
  await run('holdfast retry-run migrate schema')
  await run(kept())
  t.ok(await isMigrated())

  await restore()
  t.same(await start(kept()), { code: 0, output: '' })
  t.notOk(await isMigrated())
  await run('holdfast forget-run migrate schema')
  await run(kept())
  t.ok(await isMigrated())
})
