import t from 'tap'
import { asDigest, asIndex, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { Digests } from '../../../../src/node/checkpoints/digests.ts'
import type { Divergence } from '../../../../src/node/checkpoints/digests.ts'
import { bootstrappedWith } from '../../../support/raft/bootstrap.ts'

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const n4 = asNodeId('n4')
const n5 = asNodeId('n5')
const settleMs = 10_000

/** n1 in a cluster of `members` nodes. `made` and `heard` record a digest and return any divergence. */
function clusterOf(members: number, learners: readonly NodeId[] = []) {
  const digests = new Digests(n1)
  const configuration = bootstrappedWith([n1, n2, n3, n4, n5].slice(0, members)).map((member) => ({
    ...member,
    isLearner: learners.includes(member.id),
  }))
  return {
    digests,
    made: (digest: number, { at = 10, now = 0 } = {}): Divergence | null =>
      digests.made({ index: asIndex(at), digest: asDigest(digest), configuration }, now),
    heard: (node: NodeId, digest: number, { at = 10, now = 0 } = {}): Divergence | null =>
      digests.received(node, asIndex(at), asDigest(digest), now),
  }
}

t.test('S7 members with equal digests continue, and know that they agree', async (t) => {
  const { digests, made, heard } = clusterOf(3)
  t.same(digests.agreeing, [])
  t.equal(made(7), null)
  t.same(digests.agreeing, [n1])
  t.equal(heard(n2, 7), null)
  t.equal(heard(n3, 7), null)
  t.same(digests.agreeing, [n1, n2, n3])
  t.equal(digests.expire(10 * settleMs), null)
  t.equal(digests.differences, 0)
})

t.test('S7 a member that differs from a majority stops at once, and the majority continues', async (t) => {
  const minority = clusterOf(3)
  t.equal(minority.made(8), null)
  t.equal(minority.heard(n2, 7), null, 'one against one')
  t.equal(minority.heard(n3, 7), 'differs')

  const majority = clusterOf(3)
  t.equal(majority.made(7), null)
  t.equal(majority.heard(n2, 8), null)
  t.equal(majority.heard(n3, 7), null)
  t.equal(majority.digests.expire(10 * settleMs), null, 'the majority was known in time')
  t.equal(majority.digests.differences, 1)
  t.same(majority.digests.agreeing, [n1, n3])
})

t.test('S7 a majority is counted over all voters, not only those that sent a digest', async (t) => {
  const { made, heard } = clusterOf(5)
  t.equal(made(8), null)
  t.equal(heard(n2, 7), null)
  t.equal(heard(n3, 7), null, 'two of five against one')
  t.equal(heard(n4, 7), 'differs')
})

t.test('S7 without a majority, all that took part stop 10 s after the first difference, not earlier', async (t) => {
  const { digests, made, heard } = clusterOf(3)
  made(7, { now: 0 })
  heard(n2, 8, { now: 5000 })
  t.equal(digests.expire(5000 + settleMs - 1), null, 'the digest of n3 may still decide')
  t.equal(digests.expire(5000 + settleMs), 'undecided')
})

t.test('S7 a late digest can still form a majority; one that forms none after 10 s ends the wait', async (t) => {
  const late = clusterOf(3)
  late.made(7)
  late.heard(n2, 8)
  t.equal(late.heard(n3, 9, { now: settleMs }), 'undecided', 'three values, and the time is over')

  const inTime = clusterOf(3)
  inTime.made(7)
  inTime.heard(n2, 8)
  t.equal(inTime.heard(n3, 7, { now: settleMs - 1 }), null)
  t.equal(inTime.digests.expire(10 * settleMs), null)
})

t.test('S7 two against two is no majority of four', async (t) => {
  const { digests, made, heard } = clusterOf(4)
  made(7)
  heard(n2, 7)
  heard(n3, 8)
  heard(n4, 8)
  t.equal(digests.expire(settleMs), 'undecided')
})

t.test('a member without a checkpoint at an index does not stop because others differ there', async (t) => {
  const { digests, made, heard } = clusterOf(5)
  heard(n2, 7)
  heard(n3, 8)
  heard(n4, 9)
  t.equal(heard(n5, 9), null)
  t.equal(digests.expire(settleMs), null)
  t.equal(digests.differences, 1)
  t.equal(made(7, { now: 2 * settleMs }), 'undecided', 'until it makes one')
})

t.test('the first digest of a member for an index is final', async (t) => {
  const { made, heard } = clusterOf(3)
  made(7)
  heard(n2, 7)
  t.equal(heard(n2, 8), null)
  t.equal(heard(n3, 8), null, 'one of three differs, and it is not n1')
})

t.test('each index is compared independently', async (t) => {
  const { digests, made, heard } = clusterOf(3)
  made(7, { at: 10 })
  t.equal(heard(n2, 8, { at: 20 }), null)
  t.equal(heard(n3, 8, { at: 20 }), null)
  t.same(digests.newest, { index: 10, digest: 7 })
  t.equal(made(9, { at: 20 }), 'differs')
})

t.test('only the newest 32 indices are kept and compared', async (t) => {
  const { digests, made, heard } = clusterOf(3)
  for (let index = 1; index <= 40; index++) made(index, { at: index })
  t.same(
    [...digests.own()].map(({ index }) => index),
    Array.from({ length: 32 }, (_, position) => position + 9),
  )
  t.equal(heard(n2, 1, { at: 8 }), null)
  t.equal(heard(n3, 1, { at: 8 }), null)
  t.equal([...digests.own()].length, 32, 'older ones do not displace newer ones')
  heard(n2, 1, { at: 9 })
  t.equal(heard(n3, 1, { at: 9 }), 'differs')
})

t.test('of the indices ahead of this node the nearest 32 are kept, in whatever order they arrive', async (t) => {
  const { made, heard } = clusterOf(3)
  for (let index = 100; index > 0; index--) heard(n2, 1, { at: index })
  made(2, { at: 2 })
  t.equal(heard(n3, 1, { at: 2 }), 'differs')
  made(2, { at: 32 })
  t.equal(heard(n3, 1, { at: 32 }), 'differs')
})

t.test('digests of members that are far ahead do not evict local ones', async (t) => {
  const { digests, made, heard } = clusterOf(3)
  for (let index = 1000; index <= 1100; index++) heard(n2, 1, { at: index })
  for (let index = 1; index <= 5; index++) made(index, { at: index })
  t.equal([...digests.own()].length, 5)
})

t.test('digests for indices that we have not reached do not displace those that we have', async (t) => {
  const { digests, made, heard } = clusterOf(3)
  made(7, { at: 10 })
  heard(n2, 8, { at: 10 })
  for (let index = 11; index <= 100; index++) heard(n2, 1, { at: index })
  t.same(digests.newest, { index: 10, digest: 7 })
  t.same(digests.agreeing, [n1])
  t.equal(digests.expire(settleMs), 'undecided', 'the difference is still known')
  made(2, { at: 11, now: settleMs })
  t.equal(heard(n3, 1, { at: 11 }), 'differs', 'the digests for our next index are kept')
})

t.test('S7 a diverged learner stops only itself', async (t) => {
  const voter = clusterOf(4, [n3, n4])
  t.same(
    [voter.made(7), voter.heard(n3, 8), voter.heard(n4, 8), voter.digests.expire(settleMs)],
    [null, null, null, null],
  )
  const learner = clusterOf(2, [n1])
  t.same([learner.made(8), learner.heard(n2, 7)], [null, 'differs'])
})
