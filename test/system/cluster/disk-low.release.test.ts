// A follower and a leader with little disk space, in a cluster of three. disk-low.process.test.ts has a single node.
import t from 'tap'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

/** More than any disk has, so that a node with this limit is always low on disk space. */
const moreThanThereIs = { 'disk-low-bytes': String(1024 ** 5) }
const metric = 'holdfast_disk_low 1'

t.test('a node that is low on disk space rejects acquires, reports why, and gives up leadership', async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const [low, other] = await cluster.followers()
  if (low === undefined || other === undefined) throw new Error('two followers expected')
  await low.stop()
  low.start(moreThanThereIs)
  await until('it notices', async () => (await call(`${low.url}/metrics`, { method: 'GET' })).text.includes(metric))
  const problem = { code: 'disk_low', detail: `node ${low.id} is low on disk space` }
  await until('it is not ready for that reason', async () =>
    (await call(`${low.url}/readyz`, { method: 'GET' })).text.includes(problem.detail),
  )
  const token = tokenIn(await call(lockUrl(other.url, 'a', 'acquire'), { body: {} }))
  const refused = await call(lockUrl(low.url, 'b', 'acquire'), { body: {} })
  t.match(refused, { status: 503, body: problem, headers: { 'retry-after': '30' } })
  t.equal((await call(lockUrl(low.url, 'a', 'release'), { body: { token } })).status, 200)

  await call(`${other.url}/v1/cluster/transfer`, { body: { to: low.id } })
  await until('another leads', async () => (await cluster.leader()) !== low)
  t.match(await call(lockUrl(other.url, 'c', 'acquire'), { body: {} }), { status: 200 })
  t.match(await call(lockUrl(other.url, 'a', 'check'), { body: { token } }), { status: 200, body: { valid: false } })
})
