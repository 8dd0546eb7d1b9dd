import t from 'tap'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

/** More than any disk has, so that a node with this limit is always low on disk space. */
const moreThanThereIs = { 'disk-low-bytes': String(1024 ** 5) }
const metric = 'holdfast_disk_low 1'

t.test('a node that is low on disk space rejects acquires, and reports why', async (t) => {
  const { url } = (await ProcessCluster.start(t, 1, moreThanThereIs)).node('n1')
  await until('it notices', async () => (await callCluster(`${url}/metrics`, { method: 'GET' })).text.includes(metric))
  t.match(await callCluster(lockUrl(url, 'a', 'acquire'), { body: {} }), {
    status: 503,
    body: { code: 'disk_low', detail: 'nothing was done: the leader, n1, is low on disk space' },
    headers: { 'retry-after': '30' },
  })
})
