// Tests how `holdfast pause` finds what its scope matches, and a similar scope.
import t from 'tap'
import { once } from 'node:events'
import { Cluster } from '../../../src/cli/common/connection.ts'
import { parseScope } from '../../../src/base/name-scope.ts'
import { describeMatches, findMatches, suggestScope } from '../../../src/cli/common/scope-matches.ts'
import { TestCluster } from '../../../src/testing/index.ts'

const cluster = await TestCluster.start({ nodes: 1, time: 'virtual' })
const connection = new Cluster({ endpoints: cluster.endpoints, timeout: 60_000, json: false })
t.teardown(async () => {
  await connection[Symbol.asyncDispose]()
  await cluster.stop()
})
// A stall of the machine must not end a read, so the short timeout of a hint is dropped.
const { operations } = connection
const locks = operations.locks.bind(operations)
const jobs = operations.jobs.bind(operations)
const get = operations.get.bind(operations)
operations.locks = (page) => locks(page)
operations.jobs = (page) => jobs(page)
operations.get = (path) => get(path)

const client = cluster.client()
await client.acquire('billing/invoices', { once: '2026-12' })
await client.once('billing/reports', '2026-12', () => {})
await client.acquireAll(['billing/export', 'deploy/prod'])
await cluster.untilBalanced([client.partitions('orders', 2, ({ signal }) => once(signal, 'abort'))])
// These fill the first page of all locks.
for (let from = 100; from < 350; from += 50)
  await client.acquireAll(Array.from({ length: 50 }, (_, index) => `accounts/${from + index}`))

t.test('a scope matches the locks in use, the jobs, and the groups whose partitions it covers', async (t) => {
  const group = '1 partition group (orders)'
  for (const [scope, expected] of Object.entries({
    'billing/invoices': '1 job (billing/invoices)',
    'billing/reports': '1 job (billing/reports)',
    'billing/': '1 lock (billing/export) and 2 jobs (billing/invoices, billing/reports)',
    'dep*': '1 lock (deploy/prod)',
    'orders/partitions/1': '1 lock (orders/partitions/1)',
    'orders/partitions/': group,
    'orders/': group,
    'ord*': group,
    'orders/workers/s-0*': null,
    'accounts/': 'at least 200 locks (accounts/100, accounts/101, accounts/102, ...)',
    'billing/invoice': null,
    'orders/partitions/2': null,
    orders: null,
  }))
    t.equal(describeMatches(await findMatches(connection, parseScope(scope))), expected, scope)
  t.match(await findMatches(connection, parseScope('*')), { jobs: { length: 2 }, groups: ['orders'], isCut: true })
})

t.test('a similar scope is suggested for a typo, a missing or extra slash, or the start of a name', async (t) => {
  for (const [scope, expected] of Object.entries({
    'billing/invoice': 'billing/invoices',
    'biling/reports': 'billing/reports',
    'Billing/Reports': 'billing/reports',
    'billing/invoices/': 'billing/invoices',
    'billing/in': 'billing/invoices',
    'deplyo/': 'deploy/',
    deploy: 'deploy/',
    orders: 'orders/',
    'search/reindex': null,
  }))
    t.equal(await suggestScope(connection, parseScope(scope)), expected, scope)
})
