// Compiles and runs the Go code of the manual, with a real node, gocron and Prometheus's client.
import t from 'tap'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { testExample } from '../../support/docs/run-example.ts'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { build, buildProject, guide, moduleDirectory, run } from '../../support/toolchains/go.ts'

t.setTimeout(900_000)
const options = { timeout: 900_000 }

const [program = '', ...functions] = [...guide.matchAll(/^```go\n(.*?)^```$/gms)].map(([, text]) => text)
const env = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }

t.test('the program runs in a project that has installed the client', { ...options }, async (t) => {
  t.match(await run([await buildProject(t, program)], root, env), /^sending invoices with fencing token \d{16}\n$/)
})

testExample(t, 'go-workers', 'berta took over all partitions and the job')
testExample(t, 'group-membership', 'anna left the group and joined it again, and the router always had a worker.')

/** The statement with which a guide starts a worker in Go, as a function. */
function workerIn(page: string): string {
  const [, statement] = /^```go\n(.*?)^```$/ms.exec(readFileSync(join(root, `docs/guides/${page}.md`), 'utf8')) ?? []
  return `func ${page}(ctx context.Context, client *holdfast.Client) error {\n${statement}return err\n}`
}

t.test('the functions run, and gocron executes each run once', { ...options }, async (t) => {
  const directory = join(root, 'test/clients/go/guide')
  const imports = [
    ...['context', 'log', 'maps', 'net/http', 'slices', 'strings', 'time'],
    ...['', '/promauto', '/promhttp'].map((path) => `github.com/prometheus/client_golang/prometheus${path}`),
    'github.com/go-co-op/gocron/v2',
    'holdfast.invalid/holdfast',
  ]
  const source = [
    'package main',
    ...imports.map((path) => `import "${path}"`),
    ...functions,
    printedCode({ page: 'docs/reference/jobs.md', heading: 'Keep existing gocron tasks', language: 'go' }),
    workerIn('jobs'),
    workerIn('partitions'),
  ].join('\n')
  const built = await build(t, directory, {
    [join(directory, 'guide.go')]: source.replace('30 2 * * *', '*/2 * * * * *'),
  })
  const output = await run([built], root, env)
  t.same(output.trimEnd().split('\n'), [
    'jobs: context canceled',
    'partitions: context canceled',
    'runs with the locker: 3',
    'session: <nil>',
    'view of a member: context canceled',
    'watch: context canceled',
    'indexers/10.0.0.8 has the metadata {"zone":"b"}',
    'ready while open: 200',
    'ready after Close: 503',
    'holdfast_lock_hold_duration_seconds_count{category="orders"} 2',
    'holdfast_lock_losses_total{category="orders",ended_by="max_hold"} 1',
    'holdfast_lock_wait_duration_seconds_count{category="orders"} 2',
  ])
})

t.test('the port from etcd stops leading and joins again after each loss', { ...options }, async (t) => {
  const directory = join(moduleDirectory, 'internal/adapter')
  const imports = ['context', 'encoding/json', 'time', 'holdfast.invalid/holdfast'].map((path) => `import "${path}"`)
  const heading = "From etcd's Go package `concurrency`"
  const port = printedCode({ page: 'docs/reference/migrating.md', heading, language: 'go' })
  const emptied = readdirSync(directory).map((file) => [join(directory, file), 'package main'])
  const built = await build(t, directory, {
    ...Object.fromEntries(emptied),
    [join(directory, 'main.go')]: readFileSync(join(root, 'test/clients/go/etcd-port/main.go'), 'utf8'),
    [join(directory, 'port.go')]: ['package main', ...imports, port].join('\n'),
  })
  t.same((await run([built], root, env)).trimEnd().split('\n'), [
    'replicas [{a} {b}], primary "a"',
    'a has stopped leading: replicas/a was revoked',
    'replicas [{a} {b}], primary "b"',
    'b has lost its session: true',
    'replicas [{a} {b}], primary "a"',
    'a has resigned: <nil>',
    'b has resigned: <nil>',
    'replicas [], primary ""',
  ])
})

t.test('the clock for systems other than Linux passes the test of the clock', { ...options }, async (t) => {
  const sources = ['clock.go', 'clock_other.go', 'clock_test.go']
  // Go ignores the build constraints of files that are named.
  t.match(await run(['go', 'test', '-vet=off', ...sources], moduleDirectory), /^ok /)
})
