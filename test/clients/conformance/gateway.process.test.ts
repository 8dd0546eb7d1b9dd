// Tests that a link hides the node's address, so that no client can go around the faults that a cell injects.
import t from 'tap'
import { once } from 'node:events'
import { get } from 'node:http'
import { createInterface } from 'node:readline'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { Link } from './link.ts'

t.setTimeout(120_000)

t.test('responses name only links as the leader and the members', async (t) => {
  const { url } = (await ProcessCluster.start(t, 1)).node('n1')
  const [link, other] = await Promise.all([Link.open(t, { url, cluster: '' }), Link.open(t, { url, cluster: '' })])
  link.gateway.members = [link.url, other.url]
  const members = `${link.url},${other.url}`

  // Java's HttpClient makes this offer with every request.
  const h2c = { connection: 'Upgrade', upgrade: 'h2c' }
  const { status, headers } = await callCluster(lockUrl(link.url, 'a', 'acquire'), { body: {}, headers: h2c })
  t.strictSame([status, headers['holdfast-leader'], headers['holdfast-members']], [200, link.url, members])

  const upgrade = get(`${link.url}/v1/calls`, { headers: { connection: 'Upgrade', upgrade: 'holdfast-calls' } })
  const [, socket, first] = await once(upgrade, 'upgrade')
  socket.unshift(first)
  const [line] = await once(createInterface({ input: socket }), 'line')
  socket.destroy()
  t.has(JSON.parse(line), { leader: link.url, members })

  const [notices] = await once(get(`${link.url}/v1/notices`), 'response')
  for await (const text of createInterface({ input: notices })) {
    if (!text.startsWith('data:')) continue
    t.has(JSON.parse(text.slice('data:'.length)), { type: 'leader', leader: link.url })
    break
  }
  notices.destroy()
})
