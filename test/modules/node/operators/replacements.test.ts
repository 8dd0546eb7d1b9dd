import t from 'tap'
import { asDiskId, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { ReplaceRejectionReason } from '../../../../src/codec/frame.ts'
import { replaceWaitMs } from '../../../../src/node/operators/replacements.ts'
import { firstDiskOf } from '../../../support/raft/bootstrap.ts'
import { n2, n3, newDisk, OperatorHarness, self } from './harness.ts'

const first = asDiskId('first')
const second = asDiskId('second')

/** Records each result together with its member and disk. */
class ReplacementHarness extends OperatorHarness {
  call(member: NodeId = n2, diskId = second, leader = n3): void {
    this.leader = leader
    this.replacements.begin({ member, diskId, done: (result) => this.results.push(`${member} ${diskId}: ${result}`) })
  }

  refuse(member: NodeId, reason: ReplaceRejectionReason): void {
    this.replacements.rejected(n3, { member, diskId: second }, reason)
  }
}

t.test('a replacement is requested from the leader, and done when it appears in the log', async (t) => {
  const node = new OperatorHarness()
  node.replace()
  t.same(node.sent, ['n2: replaceRequest {"member":"n3","diskId":"new"}'])
  node.replacements.applied({ member: n3, diskId: newDisk })
  t.same(node.results, ['done'])
})

t.test('a replacement is refused for an unknown member, and done if the member already has that disk', async (t) => {
  const node = new OperatorHarness()
  node.replace(asNodeId('n9'))
  node.replace(n3, firstDiskOf(n3))
  t.same(node.results, ['unknownMember', 'done'])
  node.leader = null
  node.replace()
  t.same(node.results.slice(2), ['noLeader'])
  t.same(node.sent, [])
})

t.test('a caller learns that the leader has refused; without an answer in time the outcome is unknown', async (t) => {
  const node = new OperatorHarness()
  node.replace()
  node.receive(n2, { kind: 'replaceRefused', member: n3, diskId: newDisk, reason: 'underWay' })
  t.same(node.results, ['underWay'])
  node.replace()
  node.pass(replaceWaitMs)
  t.same(node.results, ['underWay', 'unknown'])
})

t.test('a node without its state refuses replacements, because it does not know the current disks', async (t) => {
  const node = new OperatorHarness()
  node.cores.core.raft.hasState = false
  node.replace(n3, firstDiskOf(n3))
  t.same([node.results, node.sent], [['noLeader'], []])
})

t.test('a node that does not lead refuses replacement requests of its peers', async (t) => {
  const node = new OperatorHarness()
  node.receive(n3, { kind: 'replaceRequest', member: n3, diskId: newDisk })
  t.same(node.sent, ['n3: replaceRefused {"member":"n3","diskId":"new","reason":"notLeader"}'])
})

t.test('a leader that refuses a replacement tells the peer that asked, or its own client', async (t) => {
  const node = new OperatorHarness([self])
  node.receive(n3, { kind: 'replaceRequest', member: n3, diskId: newDisk })
  node.cores.turn()
  t.same(node.sent, ['n3: replaceRefused {"member":"n3","diskId":"new","reason":"unknownMember"}'])
  node.replace(self)
  t.same(node.results, [])
  node.cores.turn()
  t.same(node.results, ['unknownMember'], 'a member cannot replace itself')
  t.equal(node.sent.length, 1)
})

t.test('a call is done when an applied entry names that disk for that member', async (t) => {
  const node = new ReplacementHarness()
  node.call()
  node.replacements.applied({ member: n3, diskId: second })
  node.replacements.applied({ member: n2, diskId: first })
  t.same(node.results, [], 'another member, and another disk')
  node.replacements.applied({ member: n2, diskId: second })
  t.same(node.results, ['n2 second: done'])
  node.replacements.applied({ member: n2, diskId: second })
  node.pass(10 * replaceWaitMs)
  t.equal(node.results.length, 1, 'only once')
})

t.test('two calls for the same disk are both answered by one entry', async (t) => {
  const node = new ReplacementHarness()
  node.call()
  node.call()
  node.replacements.applied({ member: n2, diskId: second })
  t.same(node.results, ['n2 second: done', 'n2 second: done'])
})

t.test('a refusal answers the calls for that member with its reason', async (t) => {
  const node = new ReplacementHarness()
  node.call(n2)
  node.call(n3)
  node.refuse(n2, 'underWay')
  t.same(node.results, ['n2 second: underWay'])
  node.refuse(n3, 'notLeader')
  t.same(node.results, ['n2 second: underWay', 'n3 second: noLeader'])
})

t.test('a refusal of one disk does not answer calls for another one, which may be in the log', async (t) => {
  const node = new ReplacementHarness()
  node.call(n2, first)
  node.call(n2, second)
  node.refuse(n2, 'underWay')
  t.same(node.results, ['n2 second: underWay'])
  node.replacements.applied({ member: n2, diskId: first })
  t.same(node.results, ['n2 second: underWay', 'n2 first: done'])
})

t.test('a refusal does not answer calls to an earlier leader, which may have appended the request', async (t) => {
  const node = new ReplacementHarness()
  node.call(n2, second, n2)
  node.call(n2, second, n3)
  node.refuse(n2, 'notLeader')
  t.same(node.results, ['n2 second: noLeader'])
  node.pass(replaceWaitMs)
  t.same(node.results, ['n2 second: noLeader', 'n2 second: unknown'])
})

t.test('if a leader was asked twice and then lost leadership, the outcome of both calls is unknown', async (t) => {
  const node = new ReplacementHarness()
  node.call()
  node.call()
  node.refuse(n2, 'notLeader')
  t.same(node.results, ['n2 second: unknown', 'n2 second: unknown'])
})

t.test('a refusal because the disk is already the current one answers nothing, since the log will tell', async (t) => {
  const node = new ReplacementHarness()
  node.call()
  node.refuse(n2, 'alreadyCurrent')
  t.same(node.results, [])
  node.replacements.applied({ member: n2, diskId: second })
  t.same(node.results, ['n2 second: done'])
})

t.test('a replacement that is not seen in time is unknown, never failed', async (t) => {
  const node = new ReplacementHarness()
  node.pass(100)
  node.call()
  node.pass(replaceWaitMs - 1)
  t.same(node.results, [])
  node.pass(1)
  t.same(node.results, ['n2 second: unknown'])
  node.replacements.applied({ member: n2, diskId: second })
  t.equal(node.results.length, 1)
})

t.test('when the node stops, all waiting calls are answered unknown', async (t) => {
  const node = new ReplacementHarness()
  node.call()
  node.replacements.stop()
  t.same(node.results, ['n2 second: unknown'])
})

t.test('each requester is notified once of a rejection, but not after the replacement was applied', async (t) => {
  const node = new OperatorHarness()
  const replacement = { member: n2, diskId: second }
  const request = (from: NodeId) => node.receive(from, { kind: 'replaceRequest', ...replacement })
  const reject = () => {
    node.replacements.reject(replacement, 'takingOver')
    return node.sent.splice(0).map((frame) => frame.slice(0, 2))
  }
  node.leader = self
  for (const from of [n2, n3, n3]) request(from)
  t.same(reject(), [n2, n3])
  t.same(reject(), [])
  request(n2)
  node.replacements.applied(replacement)
  t.same(reject(), [])
})
