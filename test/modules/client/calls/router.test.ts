import t from 'tap'
import { Operations } from '../../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import { problem, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import { a, endpointsTried, b, c, endpoints, heldGrant, onTrouble, released, start } from './scripted-endpoints.ts'

t.test('responses from an endpoint that now belongs to another cluster are ignored', async (t) => {
  let other = b
  const { world, operations } = start(({ endpoint }) => ({
    ...released,
    cluster: endpoint === other ? 'theirs' : 'ours',
  }))
  for (let n = 0; n < 4; n++) await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), [a, b, c, a, c])
  t.equal(operations.clusterId, 'ours')

  other = a
  const alone = start(() => ({ ...released, cluster: 'theirs' }), { endpoints: [a, b] })
  await alone.world.run(alone.operations.release(heldGrant))
  t.equal(alone.operations.clusterId, 'theirs')
})

t.test('a client switches clusters when most endpoints report a new one, and reports that once', async (t) => {
  const moves: string[] = []
  let restored: string[] = []
  const world = new VirtualEnvironment(({ endpoint }) => ({
    status: 204,
    body: null,
    cluster: restored.includes(endpoint) ? 'restored' : 'ours',
  }))
  const options = resolveOptions({ endpoints, onTrouble })
  const operations = new Operations({ environment: world, options, onClusterChange: (cluster) => moves.push(cluster) })
  const use = async (): Promise<void> => {
    for (let n = 0; n < 6; n++) await world.run(operations.retireGroup('g'))
  }
  await use()
  restored = [a]
  await use()
  t.same(moves, [])
  restored = [a, b]
  world.nowMs += 60_000
  await use()
  t.same(moves, ['restored'])
  restored = [a, b, c]
  await use()
  t.same(moves, ['restored'])
})

t.test('a write that a foreign node rejects moves on, and certainly had no effect there', async (t) => {
  let foreign = [b]
  const { world, operations } = start(({ endpoint }) =>
    foreign.includes(endpoint)
      ? { ...problem(421, 'wrong_cluster'), cluster: endpoint }
      : { ...released, cluster: 'ours' },
  )
  for (let n = 0; n < 2; n++) await world.run(operations.release(heldGrant))
  t.same(
    world.sent.map(({ cluster }) => cluster),
    [null, 'ours', 'ours'],
  )
  foreign = endpoints
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'unreachable', message: /another cluster/ })
})

t.test('a client follows a new cluster although a proxy strips the header with its ID', async (t) => {
  const { world, operations } = start(
    ({ cluster }) => {
      if (cluster === 'old') return problem(421, 'wrong_cluster', { clusterId: 'new' })
      return { status: 204, body: null, ...(cluster === null && { cluster: 'old' }) }
    },
    { endpoints: [a] },
  )
  for (let n = 0; n < 2; n++) await world.run(operations.retireGroup('g'))
  t.same(
    world.sent.map(({ cluster }) => cluster),
    [null, 'old', 'new'],
  )
  await t.rejects(world.run(operations.release({ cluster: 'old', ...heldGrant })), { code: 'wrong_cluster' })
  t.equal(world.sent.length, 3, 'a gateway may drop the name of the cluster, so the release is not sent')
})

t.test('an acquire in a session is withdrawn if a node of a new cluster has executed it', async (t) => {
  const { world, operations } = start(() => ({ status: 200, body: {}, cluster: 'new' }), { endpoints: [a] })
  const acquiring = operations.acquire({ lock: 'x', session: 's-1', cluster: 'old', waitMs: 0 })
  await t.rejects(world.run(acquiring), { code: 'wrong_cluster' })
  t.match(world.sent, [
    { method: 'POST', cluster: 'old' },
    { method: 'DELETE', path: /^\/v1\/locks\/x\/requests\/.+\?session=s-1$/, cluster: 'new' },
  ])
  await world.run(operations.resources.endAll({ timeoutMs: 1000 }))
})

t.test('an acquire in a session is not withdrawn if the new cluster has rejected it', async (t) => {
  const { world, operations } = start(() => ({ ...problem(421, 'wrong_cluster'), cluster: 'new' }), { endpoints: [a] })
  const acquiring = operations.acquire({ lock: 'x', session: 's-1', cluster: 'old', waitMs: 0 })
  await t.rejects(world.run(acquiring), { code: 'wrong_cluster' })
  t.equal(world.sent.length, 1)
})

t.test('once a response names the leader, later calls go there', async (t) => {
  const { world, operations } = start(() => ({ ...released, leader: c }))
  for (let n = 0; n < 3; n++) await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), [a, c, c])
})

t.test('with followLeader: false, calls rotate among the endpoints', async (t) => {
  const { world, operations } = start(() => ({ ...released, leader: c }), { followLeader: false })
  for (let n = 0; n < 4; n++) await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), [a, b, c, a])
})

t.test('a call follows at most two leader hints', async (t) => {
  let other = 0
  const { world, operations } = start(() => ({
    ...problem(503, 'outcome_unknown'),
    leader: `http://leader-${++other}:1`,
  }))
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'outcome_unknown' })
  const hinted = endpointsTried(world).filter((endpoint) => !endpoints.includes(endpoint))
  t.same(hinted, ['http://leader-1:1', 'http://leader-2:1'])
})

t.test('a leader hint that failed is ignored for half a minute, and for a minute if it fails again', async (t) => {
  const away = 'http://not-from-here:1'
  const { world, operations } = start(({ endpoint }) =>
    endpoint === away ? { fails: 'refused' } : { ...released, leader: away },
  )
  const calls = async (): Promise<number> => {
    const before = world.sent.length
    for (let n = 0; n < 5; n++) await world.run(operations.release(heldGrant))
    return endpointsTried(world)
      .slice(before)
      .filter((endpoint) => endpoint === away).length
  }
  t.equal(await calls(), 1)
  await world.pass(29_000)
  t.equal(await calls(), 0)
  await world.pass(2000)
  t.equal(await calls(), 1)
  await world.pass(31_000)
  t.equal(await calls(), 0, 'a minute now')
})

t.test('a leader hint that is not a valid address, or drops TLS, is not followed', async (t) => {
  for (const leader of ['n2', 'ftp://c:1', 'http://user:secret@c:1', 'http://c:1/path', 'javascript:alert(1)', '']) {
    const { world, operations } = start(() => ({ ...released, leader }))
    for (let n = 0; n < 3; n++) await world.run(operations.release(heldGrant))
    t.same(endpointsTried(world), [a, b, c], leader)
  }
  const secure = ['https://a', 'https://b']
  const { world, operations } = start(() => ({ ...released, leader: 'http://b' }), { endpoints: secure })
  for (let n = 0; n < 2; n++) await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), secure)
})
