// Tests the PostgreSQL guard of the Python client with real database libraries, and together with the Node.js guard.
import t from 'tap'
import type { Test } from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { guardedTransaction, postgresGuardSql } from '../../src/guard/index.ts'
import { startPostgres, untilOneWaits } from '../guards-real/postgres-server.ts'
import { root } from '../support/compiled.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { packageDirectory, startPython } from './python.ts'

t.setTimeout(300_000)

const [postgres, cluster] = await Promise.all([startPostgres(t), ProcessCluster.start(t, 1)])
const env = { DATABASE_URL: postgres.url, HOLDFAST_ENDPOINTS: cluster.node('n1').url }
const python = (t: Test, program: string) =>
  startPython(t, `clock.stop()\nfrom holdfast.postgres import *\nurl = os.environ["DATABASE_URL"]\n${program}`, { env })

t.test('both guards install the same SQL; UPDATE=1 copies it to the Python package', async (t) => {
  const file = join(packageDirectory, 'src/holdfast/guard.sql')
  if (process.env['UPDATE'] === '1') writeFileSync(file, postgresGuardSql())
  t.equal(readFileSync(file, 'utf8'), postgresGuardSql())
})

t.test('the programs in the guide work', async (t) => {
  const guide = readFileSync(join(root, 'docs/guides/python.md'), 'utf8')
  const programs = [...guide.matchAll(/^```python\n(.*?)^```$/gms)].map(([, program = '']) => program)
  t.ok(programs.length >= 6)
  for (const source of programs) {
    // A slow machine must not cause a warning.
    const program = startPython(t, `holdfast._transport._WARN_AFTER = 600\nexec(${JSON.stringify(source)}, {})`, {
      env,
    })
    t.notMatch((await program.rest()).join('\n'), /another process|lost|already/)
    t.equal(program.log(), '')
  }
  t.same((await (await postgres.connect()).query('TABLE shipments')).rows, [{ order_id: 17 }])
})

t.test('each guard rejects a token below one that the other has seen', async (t) => {
  const resource = "it's 100% é \\ $1 :name"
  const [connection, observer] = [await postgres.connect(), await postgres.connect()]
  const fromNode = (token: number) => guardedTransaction(connection, { resource, token }, async () => 'written')
  await fromNode(5)
  const program = python(
    t,
    `
import psycopg
with psycopg.connect(url, autocommit=True) as connection:
    for token in 4, 7:
        with report(), connection.transaction():
            guard_transaction(connection, resource=${JSON.stringify(resource)}, token=token, idle_timeout=None)
            input("guarded\\n")`,
  )
  t.same([await program.line(), await program.line()], ['StaleToken token_stale', 'guarded'])
  const late = t.rejects(fromNode(6), { code: 'token_stale', details: { highest: 7 } })
  await untilOneWaits(observer)
  program.resume()
  await late
  t.same(await program.rest(), ['ok'])
  t.match(program.log(), `token 4 is stale for ${resource}: 5 was seen`)
})

t.test('every library admits a current token, rejects a stale one, and rejects autocommit', async (t) => {
  const program = python(
    t,
    `
import asyncpg, django, django.conf, django.db, psycopg, psycopg2, sqlalchemy, sqlalchemy.orm, urllib.parse
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
database = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "holdfast", "HOST": "127.0.0.1"}
django.conf.settings.configure(DATABASES={"default": database | {"PORT": urllib.parse.urlsplit(url).port}})
django.setup()
from django.db.migrations import RunSQL
with django.db.connection.schema_editor() as editor: RunSQL([guard_sql()]).database_forwards("app", editor, None, None)

def check(name, connection, begin):
    for token in 2, 1:
        with report(), begin(): guard_transaction(connection, resource=name, token=token)
async def check_async(name, connection, begin):
    for token in 2, 1:
        with report():
            async with begin(): await guard_transaction_async(connection, resource=name, token=token)
    with report(): guard_transaction(connection, resource=name, token=3)
    await connection.close()

with contextlib.closing(psycopg2.connect(url)) as connection: check("psycopg2", connection, lambda: connection)
check("django", django.db.connection, django.db.transaction.atomic)
engine = sqlalchemy.create_engine(url.replace("postgres:", "postgresql+psycopg2:"))
with sqlalchemy.orm.Session(engine) as session: check("session", session, session.begin)
with engine.connect() as connection: check("connection", connection, connection.begin)
with report(): guard_transaction(django.db.connection, resource="autocommit", token=1)
with report(): guard_transaction(engine, resource="pool", token=1)
django.db.connection.close()

async def main():
    connection = await psycopg.AsyncConnection.connect(url)
    await check_async("psycopg", connection, connection.transaction)
    connection = await asyncpg.connect(url)
    await check_async("asyncpg", connection, connection.transaction)
    engine = create_async_engine(url.replace("postgres:", "postgresql+asyncpg:"))
    session = AsyncSession(engine)
    await check_async("async session", session, session.begin)
    await engine.dispose()
    async with asyncpg.create_pool(url, min_size=1, max_size=1) as pool:
        with report(): await guard_transaction_async(pool, resource="pool", token=1)
asyncio.run(main())`,
  )
  const blocking = ['ok', 'StaleToken token_stale']
  const asynchronous = [...blocking, 'TypeError']
  t.same(await program.rest(), [
    ...[blocking, blocking, blocking, blocking, 'HoldfastError no_transaction', 'TypeError'].flat(),
    ...[asynchronous, asynchronous, asynchronous, 'HoldfastError no_transaction'].flat(),
  ])
})

t.test('a reader fences off earlier writers, and an idle holder does not block the next', async (t) => {
  const program = python(
    t,
    `
import psycopg
with holdfast.Client() as client, psycopg.connect(url, autocommit=True) as connection:
    with client.lock("catalog") as writer: pass
    with client.lock("catalog", shared=True) as reader:
        with report(), connection.transaction(): guard_transaction(connection, reader)
        with report(), connection.transaction(): guard_transaction(connection, reader, token=reader.reading_token)
    with report(), connection.transaction(): guard_transaction(connection, writer)
    with contextlib.closing(psycopg.connect(url)) as paused:
        guard_transaction(paused, resource="idle", token=1, idle_timeout=1)
        with report(), connection.transaction(): guard_transaction(connection, resource="idle", token=2)`,
  )
  t.same(await program.rest(), ['ValueError', 'ok', 'StaleToken token_stale', 'ok'])
})
