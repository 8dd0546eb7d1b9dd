// Tests that one node with an old access file does not fail a call, and that a revoked key is still denied at once.
import t from 'tap'
import { UnconfirmedDenialError } from '../../../../src/client/connections/exchange.ts'
import { problem } from '../../../support/client/virtual-environment.ts'
import { a, b, c, endpointsTried, heldGrant, released, start } from './scripted-endpoints.ts'

const unknownKey = problem(401, 'unauthenticated')
const denials = { unauthenticated: unknownKey, forbidden: problem(403, 'forbidden') }

for (const [code, denial] of Object.entries(denials)) {
  t.test(`a call that one node denies as ${code} succeeds at another, and later calls avoid the first`, async (t) => {
    const { world, operations } = start(({ endpoint }) => (endpoint === a ? denial : released))
    for (let n = 0; n < 5; n++) await world.run(operations.release(heldGrant))
    t.equal(endpointsTried(world).lastIndexOf(a), 0)
  })

  t.test(`a call that most nodes deny as ${code} fails without a pause, and without asking the rest`, async (t) => {
    const { world, operations } = start(({ endpoint }) => (endpoint === c ? released : denial))
    await t.rejects(world.run(operations.release(heldGrant)), { code })
    t.same(endpointsTried(world), [a, b])
    t.equal(world.nowMs, 2, 'each exchange takes a millisecond')
  })
}

t.test('a denial is final when no other endpoint can be reached', async (t) => {
  for (const endpoints of [[a], [a, b], [a, b, c]]) {
    const { world, operations } = start(({ endpoint }) => (endpoint === a ? unknownKey : { fails: 'refused' }), {
      endpoints,
    })
    await t.rejects(world.run(operations.release(heldGrant)), { code: 'unauthenticated' })
    t.same(endpointsTried(world), endpoints)
  }
})

t.test('a call outlasts an election while one node denies it and another is down', async (t) => {
  const { world, operations } = start(({ endpoint }, count) => {
    if (endpoint === a) return unknownKey
    if (endpoint === b) return { fails: 'refused' }
    return count < 6 ? problem(503, 'no_leader') : released
  })
  await t.resolves(world.run(operations.release(heldGrant)))
})

t.test('a denial of a caller that does not own the grant is final, because all nodes agree on owners', async (t) => {
  const { world, operations } = start(() => problem(403, 'not_owner'))
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'not_owner' })
  t.same(endpointsTried(world), [a])
})

t.test('a denial is not final while the key file is being read, and retries say since when it must be', async (t) => {
  const { world, operations } = start(() => unknownKey, { endpoints: [a, b] })
  const deny = world.exchange.bind(world)
  const readsUntilMs = 1500
  world.exchange = async (request) => {
    const response = await deny(request)
    if (world.sent.length > 1 && world.nowMs < readsUntilMs) throw new UnconfirmedDenialError()
    return response
  }
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'unauthenticated' })
  t.ok(world.nowMs >= readsUntilMs)
  t.equal(world.sent.at(-1)?.deniedAt?.monotonicMs, 2)
})
