import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import { noLeaderAfterMs } from '../../../../src/base/timeouts.ts'
import { n2, n3, OperatorHarness, self } from './harness.ts'

t.test('a transfer is requested from the leader, and done when the chosen member leads', async (t) => {
  const node = new OperatorHarness()
  node.transfer(n3)
  t.same(node.sent, ['n2: transferRequest {"to":"n3"}'])
  node.leader = n3
  node.transfers.leaderChanged(n3)
  t.same(node.results, ['done'])
  node.transfer(n3)
  node.transfer(asNodeId('n9'))
  t.same(node.results, ['done', 'done', 'unknownMember'])
})

t.test('a transfer that is requested while nobody leads is sent to the next leader', async (t) => {
  const node = new OperatorHarness()
  node.leader = null
  node.transfer(n3)
  t.same(node.sent, [])
  node.leader = n2
  node.transfers.leaderChanged(n2)
  t.same(node.sent, ['n2: transferRequest {"to":"n3"}'])
  node.pass(noLeaderAfterMs)
  t.same(node.results, ['timedOut'])
})

t.test('a node that does not lead ignores a transfer request', async (t) => {
  const node = new OperatorHarness()
  node.receive(n3, { kind: 'transferRequest', to: n3 })
  node.cores.turn()
  t.same([node.sent, node.results], [[], []])
})

t.test('a call for a certain leader is done when that member leads', async (t) => {
  const node = new OperatorHarness()
  node.transfer(n3)
  node.transfers.leaderChanged(self)
  t.same(node.results, [])
  node.transfers.leaderChanged(n3)
  t.same(node.results, ['done'])
  node.transfers.leaderChanged(n3)
  node.pass(10_000)
  t.same(node.results, ['done'], 'only once')
})

t.test('a call for any other leader is done when a member leads that is not the one that was asked', async (t) => {
  const node = new OperatorHarness()
  node.transfer(null)
  node.transfers.leaderChanged(n2)
  t.same(node.results, [])
  node.transfers.leaderChanged(self)
  t.same(node.results, ['done'])
})

t.test('a call that found no leader is sent to the next one, only once', async (t) => {
  const node = new OperatorHarness()
  node.leader = null
  node.transfer(null)
  node.transfers.leaderChanged(n2)
  t.same(node.results, [])
  node.transfers.leaderChanged(n3)
  t.same([node.sent, node.results], [['n2: transferRequest {"to":null}'], ['done']])
})

t.test('a call is answered noLeader if it found no leader in time, and timedOut if it was sent to one', async (t) => {
  const node = new OperatorHarness()
  node.transfer(n3, 1500)
  node.leader = null
  node.transfer(n3)
  node.pass(1499)
  t.same(node.results, [])
  node.pass(1)
  t.same(node.results, ['timedOut'])
  node.pass(1500)
  t.same(node.results, ['timedOut', 'noLeader'])
})

t.test('if the leader cannot hand over, waiting calls are answered at once', async (t) => {
  const node = new OperatorHarness([self])
  node.transfer(null)
  node.cores.turn()
  t.same(node.results, ['timedOut'])
})

t.test('a stop settles all calls, even if an answer causes another stop', async (t) => {
  const node = new OperatorHarness()
  node.leader = null
  node.transfers.begin({ to: null, done: () => node.stop() })
  node.transfer(n3)
  node.stop()
  t.same(node.results, ['timedOut'])
})
