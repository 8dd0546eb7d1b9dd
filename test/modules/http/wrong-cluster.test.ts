// A request that names another cluster has no effect, over plain HTTP and on a multiplexed connection.
import t from 'tap'
import { routes } from '../../../src/http/routes.ts'
import { acquire, ask, get, isProblem, lockPath, tokenOf } from '../../support/http/calling.ts'
import { createNode, serve, startOneMember } from '../../support/http/one-member.ts'
import { LineClient, release } from './mux/line-client.ts'

const { app, ...member } = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const own = String((await get(app, '/healthz')).headers['holdfast-cluster'])
const other = 'f'.repeat(32)
const naming = (cluster: string) => ({ 'holdfast-cluster': cluster })

t.test('every route rejects a request for another cluster, and names its own', async (t) => {
  for (const { method, path } of routes) {
    const response = await ask(app, { method, url: path.replaceAll(/:\w+/g, 'x'), headers: naming(other) })
    isProblem(t, response, 'wrong_cluster', { detail: new RegExp(`${other}.*${own}`), clusterId: own })
    t.equal(response.headers['holdfast-cluster'], own)
  }
})

t.test('a release frees the lock only in the cluster that it names', async (t) => {
  const body = { token: tokenOf(await acquire(app, 'plain')) }
  const releaseIn = (cluster: string) =>
    ask(app, { method: 'POST', url: lockPath('plain', 'release'), body, headers: naming(cluster) })
  isProblem(t, await releaseIn(other), 'wrong_cluster')
  isProblem(t, await releaseIn(''), 'wrong_cluster')
  t.same((await releaseIn(own)).body, { lock: 'plain', released: true, ...body })
})

t.test('each call on a multiplexed connection names its own cluster', async (t) => {
  const token = tokenOf(await acquire(app, 'line'))
  const client = await LineClient.to(t, app)
  client.send({ ...release(1, 'line', token), cluster: other }, { ...release(2, 'line', token), cluster: 7 })
  t.match(await client.answer(1), { status: 421, body: { code: 'wrong_cluster' } })
  t.match(await client.answer(2), { status: 400, body: { field: 'cluster' } })
  client.send({ ...release(3, 'line', token), cluster: own })
  t.same((await client.answer(3)).body, { lock: 'line', token, released: true })
  client.send({ ...release(4, 'line', token), cluster: null })
  t.match(await client.answer(4), { status: 200, body: { repeated: true } })
})

t.test('a node that belongs to no cluster yet does not claim that the named one is wrong', async (t) => {
  const starting = await serve(createNode())
  t.teardown(() => starting.close())
  const request = { url: lockPath('x', 'release'), body: { token: 1 }, headers: naming(other) }
  isProblem(t, await ask(starting, { method: 'POST', ...request }), 'no_leader')
})
