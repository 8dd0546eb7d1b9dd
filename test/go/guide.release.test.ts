// Compiles and runs the code in the Go guide, with a real node, PostgreSQL and gocron.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { startPostgres } from '../guards-real/postgres-server.ts'
import { root } from '../support/compiled.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { build, buildProject, guide, moduleDirectory, run } from './go.ts'

t.setTimeout(900_000)
const options = { timeout: 900_000 }

const [program = '', ...functions] = [...guide.matchAll(/^```go\n(.*?)^```$/gms)].map(([, text]) => text)
const env = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

t.test('the program runs in a project that has installed the client', options, async (t) => {
  t.equal(await run([await buildProject(t, program)], root, env), 'sending invoices with fencing token 1\n')
})

t.test('the guard rejects a former holder, and replicas of gocron execute each run once', options, async (t) => {
  const postgres = await startPostgres(t)
  const database = await postgres.connect()
  const guard = /`(\S+\.sql)`/.exec(guide)?.[1] ?? ''
  await database.query(readFileSync(join(root, guard), 'utf8'))
  await database.query('CREATE TABLE shipments (id int)')

  const directory = join(root, 'test/go/guide')
  const imports = [
    'context',
    'database/sql',
    'log',
    'time',
    'github.com/go-co-op/gocron/v2',
    'holdfast.invalid/holdfast',
  ]
  const source = ['package main', ...imports.map((path) => `import "${path}"`), ...functions].join('\n')
  const built = await build(t, directory, { [join(directory, 'guide.go')]: source.replace('time.Now()', 'now()') })
  const output = await run([built], root, { ...env, DATABASE_URL: postgres.url })
  t.same(output.trimEnd().split('\n'), [
    'former holder: LK412',
    'runs with Once: 3',
    'runs with the locker: 3',
    'CRON_TZ=America/New_York 0 7 * * *: skipped 0 of 365',
    'CRON_TZ=Europe/Berlin 30 13 * * *: skipped 0 of 365',
    'CRON_TZ=UTC 0 9,17 * * *: skipped 0 of 730',
  ])
  t.same((await database.query('SELECT id FROM shipments ORDER BY id')).rows, [{ id: 1 }, { id: 2 }])
})

t.test('the clock for systems other than Linux passes the test of the clock', options, async (t) => {
  const sources = ['clock.go', 'clock_other.go', 'clock_test.go']
  // Go ignores the build constraints of files that are named.
  t.match(await run(['go', 'test', '-vet=off', ...sources], moduleDirectory), /^ok /)
})
