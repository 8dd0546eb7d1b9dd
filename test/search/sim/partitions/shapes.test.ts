// Each shape of a network partition cuts the links that its name says.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { Shape } from './schedule.ts'
import { layoutOf } from './shapes.ts'

/** For each node, the nodes to which it can send. n1 is the leader, and the row begins with it unless the shape says otherwise. */
function reachOf(shape: Shape, members: number, variant = 1): string {
  const nodes = Array.from({ length: members }, (_, index) => asNodeId(`n${index + 1}`))
  const step = { kind: 'partition', shape, firstFollower: 0, leaderAt: 0, variant, confined: {} } as const
  const { cuts } = layoutOf(step, nodes, asNodeId('n1'))
  const canSend = (from: string, to: string) => !cuts.some((cut) => cut[0] === from && cut[1] === to)
  return nodes.map((from) => nodes.flatMap((to) => (canSend(from, to) ? to.slice(1) : [])).join('')).join(' ')
}

t.test('a split has the leader on the side that its shape names', async (t) => {
  t.equal(reachOf('leaderInMinority', 3), '1 23 23')
  t.equal(reachOf('leaderInMinority', 5), '12 12 345 345 345')
  t.equal(reachOf('leaderInMinority', 5, 0), '1 2345 2345 2345 2345')
  t.equal(reachOf('leaderInMajority', 3), '13 2 13')
  t.equal(reachOf('leaderInMajority', 5), '145 23 23 145 145')
})

t.test('a split without a majority has three sides', async (t) => {
  t.equal(reachOf('noMajority', 3), '1 2 3')
  t.equal(reachOf('noMajority', 5), '12 12 3 45 45')
})

t.test('a bridge reaches both sides', async (t) => {
  t.equal(reachOf('bridge', 3), '12 123 23')
  t.equal(reachOf('bridge', 5), '123 123 12345 345 345')
})

t.test('in a ring, a node reaches only its neighbors', async (t) => {
  t.equal(reachOf('ring', 3), '12 23 13')
  t.equal(reachOf('ring', 5), '125 123 234 345 145')
})

t.test('one-way cuts stop the messages from the minority, or those to it', async (t) => {
  t.equal(reachOf('oneWay', 3, 1), '1 123 123')
  t.equal(reachOf('oneWay', 3, 0), '123 23 23')
})

t.test('one link of a node flaps, or all of them', async (t) => {
  t.equal(reachOf('flapping', 3, 0), '13 23 123')
  t.equal(reachOf('flapping', 3, 1), '1 23 23')
})
