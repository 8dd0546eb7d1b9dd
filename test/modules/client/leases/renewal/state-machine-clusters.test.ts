// Tests renewals when endpoint addresses start to lead to a different cluster.
import t from 'tap'
import { a, b, RenewalHarness } from './renewal-harness.ts'

t.test('an endpoint that now belongs to another cluster does not end a lease', async (t) => {
  const scene = new RenewalHarness({ cluster: 'ours' }).hold(1).pass(1000)
  scene.respond({ status: 412, body: { code: 'token_stale' }, cluster: 'theirs' }).pass(200)
  t.same(scene.lost, [])
  t.same(
    scene.sent.map(({ endpoint }) => endpoint),
    [a, b],
  )
  scene.respond({ cluster: 'ours' })
  t.match(scene.messages, [{ kind: 'renewed' }])
})

t.test(
  'once most endpoints belong to another cluster, all leases are lost, and later ones are renewed there',
  async (t) => {
    const scene = new RenewalHarness({ cluster: 'ours' })
    scene.hold(1, { onLost: 'kill' }).hold(2, { ttlMs: 60_000 }).pass(1000).respond({ cluster: 'restored' })
    t.same(scene.lost, [], 'one of three')
    scene.pass(200).respond({ cluster: 'restored' })
    t.same(scene.lost, [1, 2])
    t.equal(scene.killedAt.length, 1)
    scene.take({ kind: 'moved', cluster: 'restored' }).hold(3).pass(1000).respond({ cluster: 'restored' })
    t.match(scene.messages.at(-1), { kind: 'renewed', leases: [{ id: 3 }] })
  },
)

t.test("when the user's thread reports a cluster change, all existing leases are lost", async (t) => {
  const scene = new RenewalHarness({ cluster: 'ours' }).hold(1).take({ kind: 'moved', cluster: 'restored' })
  t.same(scene.lost, [1])
})

t.test("renewals name the cluster of the user's thread, even after they have reached another", async (t) => {
  const scene = new RenewalHarness({ cluster: 'ours', endpoints: [a] })
  scene.hold(1).pass(1000).respond({ cluster: 'theirs' })
  // Behind a load balancer, the connection of the user's thread still leads to the first cluster.
  scene.hold(2).pass(1000).respond({ cluster: 'theirs' })
  t.same(scene.lost, [1, 2])
  scene.hold(3).pass(1000).respond({ cluster: 'ours' })
  t.match(scene.messages.at(-1), { kind: 'renewed', leases: [{ id: 3 }] })
  scene.take({ kind: 'moved', cluster: 'theirs' }).hold(4).pass(1000)
  t.same(
    scene.sent.map(({ cluster }) => cluster),
    ['ours', 'ours', 'ours', 'theirs'],
  )
})
