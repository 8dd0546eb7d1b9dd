import t from 'tap'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.test('five nodes serve with two of them killed, not with three, and again once one is back', async (t) => {
  const cluster = await ProcessCluster.start(t, 5)
  const leader = await cluster.leader()
  const [alsoKilled, third, ...rest] = cluster.othersThan(leader)
  const [asked, other] = rest
  if (alsoKilled === undefined || third === undefined || asked === undefined || other === undefined)
    throw new Error('five nodes expected')
  const held = tokenIn(await call(lockUrl(leader.url, 'five', 'acquire'), { body: { ttlMs: 600_000 } }))
  const waiting = call(lockUrl(asked.url, 'five', 'acquire'), { body: { waitMs: 200_000 } })
  await until(
    'it waits',
    async () => (await call(`${asked.url}/v1/locks/five`, { method: 'GET' })).body['queueLength'] === 1,
  )

  await Promise.all([leader.kill(), alsoKilled.kill()])
  await until(
    'the lock is released',
    async () => (await call(lockUrl(other.url, 'five', 'release'), { body: { token: held } })).status === 200,
  )
  const token = tokenIn(await waiting)
  t.ok(token > held)
  t.not((await cluster.leader()).id, leader.id)

  // Without a quorum nothing is granted, and clients get an error within a few seconds. Stale reads still work.
  await third.kill()
  const rejected = await call(lockUrl(asked.url, 'five', 'acquire'), { body: {} })
  t.equal(rejected.status, 503)
  t.match(String(rejected.body['code']), /^(no_leader|outcome_unknown)$/)
  t.equal((await call(`${asked.url}/v1/locks/five`, { method: 'GET' })).body['code'], 'no_leader')
  t.match((await call(`${asked.url}/v1/locks/five?consistency=stale`, { method: 'GET' })).body, {
    holders: [{ token }],
  })
  t.equal((await call(`${asked.url}/readyz`, { method: 'GET' })).status, 503)
  t.equal((await call(`${asked.url}/healthz`, { method: 'GET' })).status, 200)

  leader.start()
  await leader.ready()
  const released = await until('it serves again', async () => {
    const response = await call(lockUrl(leader.url, 'five', 'release'), { body: { token } })
    return response.status === 200 ? response : null
  })
  t.equal(released.body['released'], true)
})
