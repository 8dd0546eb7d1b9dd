// Calls that ask for another leader. They are sent to the current leader, and settled when a new one is known.
import t from 'tap'
import { asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Transfers } from '../../../src/node/operators/transfers.ts'

const [first, second, third] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]

function waiting(to: NodeId | null, asked: NodeId | null, until = 3000) {
  const transfers = new Transfers()
  const heard: string[] = []
  transfers.add({ to, done: (result) => heard.push(result) }, asked, until)
  return { transfers, heard }
}

t.test('a call for a certain leader is done when that member leads', async (t) => {
  const { transfers, heard } = waiting(third, first)
  transfers.leaderChanged(second)
  t.same(heard, [])
  transfers.leaderChanged(third)
  t.same(heard, ['done'])
  transfers.leaderChanged(third)
  transfers.expire(10_000)
  t.same(heard, ['done'], 'only once')
})

t.test('a call for any other leader is done when a member leads that is not the one that was asked', async (t) => {
  const { transfers, heard } = waiting(null, first)
  transfers.leaderChanged(first)
  t.same(heard, [])
  // That may be the node that received the call.
  transfers.leaderChanged(second)
  t.same(heard, ['done'])
})

t.test('a call that found no leader is sent to the next one, only once', async (t) => {
  const { transfers, heard } = waiting(null, null)
  t.same(transfers.leaderChanged(first), [null])
  t.same(heard, [])
  t.same(transfers.leaderChanged(second), [])
  t.same(heard, ['done'])
})

t.test('a call is answered noLeader if it found no leader in time, and timedOut if it was sent to one', async (t) => {
  const { transfers, heard } = waiting(second, null)
  transfers.add({ to: second, done: (result) => heard.push(`asked ${result}`) }, first, 1500)
  transfers.expire(1499)
  t.same(heard, [])
  transfers.expire(1500)
  t.same(heard, ['asked timedOut'])
  transfers.expire(3000)
  t.same(heard, ['asked timedOut', 'noLeader'])
})

t.test('if the leader cannot hand over, waiting calls are answered at once', async (t) => {
  const { transfers, heard } = waiting(second, first)
  transfers.refused()
  t.same(heard, ['timedOut'])
})

t.test('a stop settles all calls, even if an answer causes another stop', async (t) => {
  const { transfers, heard } = waiting(second, first)
  transfers.add({ to: null, done: () => transfers.stop() }, first, 3000)
  transfers.stop()
  t.same(heard, ['timedOut'])
})
