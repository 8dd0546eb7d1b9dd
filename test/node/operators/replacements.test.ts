import t from 'tap'
import type { ReplaceRefusal } from '../../../src/codec/frame.ts'
import { asDiskId, asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Replacements, replaceWaitMs } from '../../../src/node/operators/replacements.ts'

const [n1, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const [first, second] = [asDiskId('first'), asDiskId('second')]

class Bench {
  readonly replacements = new Replacements()
  readonly said: string[] = []

  call(member: NodeId = n2, diskId = second, now = 0, asked = n3): void {
    const done = (result: string) => void this.said.push(`${member} ${diskId}: ${result}`)
    this.replacements.add({ member, diskId, done }, asked, now)
  }

  refuse(member: NodeId, reason: ReplaceRefusal, diskId = second, by = n3): readonly NodeId[] {
    return this.replacements.refused({ member, diskId, reason }, by)
  }
}

t.test('a call is done when an applied entry names that disk for that member', async (t) => {
  const bench = new Bench()
  bench.call()
  bench.replacements.applied(n3, second)
  bench.replacements.applied(n2, first)
  t.same(bench.said, [], 'another member, and another disk')
  bench.replacements.applied(n2, second)
  t.same(bench.said, ['n2 second: done'])
  bench.replacements.applied(n2, second)
  bench.replacements.expire(10 * replaceWaitMs)
  t.equal(bench.said.length, 1, 'only once')
})

t.test('two calls for the same disk are both answered by one entry', async (t) => {
  const bench = new Bench()
  bench.call()
  bench.call()
  bench.replacements.applied(n2, second)
  t.same(bench.said, ['n2 second: done', 'n2 second: done'])
})

t.test('a refusal answers the calls for that member with its reason', async (t) => {
  const bench = new Bench()
  bench.call(n2)
  bench.call(n3)
  bench.refuse(n2, 'underWay')
  t.same(bench.said, ['n2 second: underWay'])
  bench.refuse(n3, 'notLeader')
  t.same(bench.said, ['n2 second: underWay', 'n3 second: noLeader'])
})

t.test('a refusal of one disk does not answer calls for another one, which may be in the log', async (t) => {
  const bench = new Bench()
  bench.call(n2, first)
  bench.call(n2, second)
  bench.replacements.asked(n3, { kind: 'replaceRequest', member: n2, diskId: first })
  t.same(bench.refuse(n2, 'underWay'), [])
  t.same(bench.said, ['n2 second: underWay'])
  bench.replacements.applied(n2, first)
  t.same(bench.said, ['n2 second: underWay', 'n2 first: done'])
})

t.test('a refusal does not answer calls to an earlier leader, which may have appended the request', async (t) => {
  const bench = new Bench()
  bench.call(n2, second, 0, n1)
  bench.call(n2, second, 0, n3)
  bench.refuse(n2, 'notLeader')
  t.same(bench.said, ['n2 second: noLeader'])
  bench.replacements.expire(replaceWaitMs)
  t.same(bench.said, ['n2 second: noLeader', 'n2 second: unknown'])
})

t.test('if a leader was asked twice and then lost leadership, the outcome of both calls is unknown', async (t) => {
  const bench = new Bench()
  bench.call()
  bench.call()
  bench.refuse(n2, 'notLeader')
  t.same(bench.said, ['n2 second: unknown', 'n2 second: unknown'])
})

t.test('a refusal because the disk is already the current one answers nothing, since the log will tell', async (t) => {
  const bench = new Bench()
  bench.call()
  bench.refuse(n2, 'alreadyCurrent')
  t.same(bench.said, [])
  bench.replacements.applied(n2, second)
  t.same(bench.said, ['n2 second: done'])
})

t.test('a replacement that is not seen in time is unknown, never failed', async (t) => {
  const bench = new Bench()
  bench.call(n2, second, 100)
  bench.replacements.expire(100 + replaceWaitMs - 1)
  t.same(bench.said, [])
  bench.replacements.expire(100 + replaceWaitMs)
  t.same(bench.said, ['n2 second: unknown'])
  bench.replacements.applied(n2, second)
  t.equal(bench.said.length, 1)
})

t.test('when the node stops, all waiting calls are answered unknown', async (t) => {
  const bench = new Bench()
  bench.call()
  bench.replacements.stop()
  t.same(bench.said, ['n2 second: unknown'])
})

t.test('each peer that asked us is told once of a refusal, but not of a success', async (t) => {
  const bench = new Bench()
  const ask = (by: NodeId) => bench.replacements.asked(by, { kind: 'replaceRequest', member: n2, diskId: second })
  ask(n1)
  ask(n3)
  ask(n3)
  t.same(bench.refuse(n2, 'takingOver'), [n1, n3])
  t.same(bench.refuse(n2, 'takingOver'), [], 'they know already')
  ask(n1)
  bench.replacements.applied(n2, second)
  t.same(bench.refuse(n2, 'underWay'), [])
})
