import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { ReadRequest } from '../../../../src/node/calls/read-rounds.ts'
import { n2, n3, OperatorHarness, self } from './harness.ts'

t.test('when the node stops, all waiting calls are answered', async (t) => {
  const node = new OperatorHarness()
  node.replace()
  node.transfer(n3)
  node.stop()
  t.same(node.results.sort(), ['timedOut', 'unknown'])
})

t.test('a node that lags behind a membership change decides after a read barrier', async (t) => {
  const node = new OperatorHarness()
  const n4 = asNodeId('n4')
  const barriers: ReadRequest[] = []
  node.read = (request) => void barriers.push(request)
  const ask = () => {
    node.transfer(n4)
    node.replace(n4)
    node.finalizations.begin({ without: [n4], done: ({ kind }) => node.results.push(kind) })
  }
  ask()
  for (const barrier of barriers.splice(0)) barrier.noLeader()
  t.same(node.results.splice(0), ['noLeader', 'noLeader', 'noLeader'], 'without a quorum the error is retryable')

  ask()
  Object.assign(node.cores.core.raft, { members: [self, n2, n3, n4], voters: [self, n2, n3, n4] })
  for (const barrier of barriers) barrier.ready()
  t.same(node.results, ['missing'])
  t.same(node.sent, ['n2: transferRequest {"to":"n4"}', 'n2: replaceRequest {"member":"n4","diskId":"new"}'])
})

t.test('a request that waits for a read barrier is not sent, neither to a new leader nor after a stop', async (t) => {
  const node = new OperatorHarness()
  const n4 = asNodeId('n4')
  const barriers: ReadRequest[] = []
  node.read = (request) => void barriers.push(request)
  node.transfer(n4)
  node.transfers.leaderChanged(n3)
  node.stop()
  Object.assign(node.cores.core.raft, { voters: [self, n2, n3, n4] })
  for (const barrier of barriers) barrier.ready()
  t.same([node.results, node.sent], [['noLeader'], []])
})
