// Sessions over plain HTTP, on three real nodes. test/search/sim/histories shows what then happens in the next 30 seconds.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.start(t, 3)
const hour = 3_600_000

const post = (url: string, body: object) => callCluster(url, { body })
const get = async (url: string) => (await callCluster(url, { method: 'GET' })).body
const openSession = async (url: string) => (await post(`${url}/v1/sessions`, { ttlMs: hour })).body['session']
const hold = async (url: string, lock: string) =>
  tokenIn(await post(lockUrl(url, lock, 'acquire'), { ttlMs: hour, requestId: `holder-of-${lock}-0123456789` }))

t.test(
  'S8 the grant for a curl that has timed out is not shown as held, although its session is renewed',
  async (t) => {
    const { url } = await cluster.leader()
    const token = await hold(url, 'report')
    const session = await openSession(url)
    const body = JSON.stringify({ session, requestId: 'gone', waitMs: hour, pollMs: 200_000 })
    const flags = ['--silent', '--max-time', '5', '--header', 'content-type: application/json', '--data', body]
    const [exitCode] = await once(execFile('curl', [...flags, lockUrl(url, 'report', 'acquire')]), 'exit')
    t.equal(exitCode, 28)
    await until(
      'the call is withdrawn',
      async () => Object(await get(`${url}/v1/locks/report`)).queue[0]?.attended === false,
    )
    await post(lockUrl(url, 'report', 'release'), { token })
    t.equal((await post(`${url}/v1/sessions/${String(session)}/renew`, {})).status, 200)
    t.match(await get(`${url}/v1/locks/report`), { holders: [], unclaimedCount: 1 })
    t.match(await get(`${url}/v1/sessions/${String(session)}`), { holds: [] })
    const request = await get(`${url}/v1/locks/report/requests/gone?session=${String(session)}`)
    t.same([request['state'], request['token']], ['unclaimed', undefined])
  },
)

t.test('S8 a session joins the queue once, and reads that it is the holder after the leader was killed', async (t) => {
  const leader = await cluster.leader()
  const [{ url } = leader] = cluster.othersThan(leader)
  const token = await hold(url, 'orders')
  const session = await openSession(url)
  const queued = await post(lockUrl(leader.url, 'orders', 'acquire'), {
    session,
    requestId: 'r',
    waitMs: hour,
    pollMs: 0,
  })
  t.equal(queued.status, 202)
  await leader.kill()
  await post(lockUrl(url, 'orders', 'release'), { token })
  t.match(await get(`${url}/v1/locks/orders`), { holders: [{ session, sequence: queued.body['sequence'] }] })
})
