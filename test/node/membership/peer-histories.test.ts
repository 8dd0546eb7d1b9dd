import t from 'tap'
import type { Introduction } from '../../../src/codec/introduction.ts'
import { firstProgram, protocolVersion } from '../../../src/codec/introduction.ts'
import { asDiskId, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../src/base/ids.ts'
import { PeerHistories } from '../../../src/node/membership/peer-histories.ts'
import type { Message } from '../../../src/raft/message.ts'
import type { PeerHistory } from '../../../src/storage/log-store.ts'

const [n2, n3] = [asNodeId('n2'), asNodeId('n3')]
const disk = asDiskId('first')

/** The handshake of n2 after a restart, which reports the log position on its disk. */
function coming({ epoch = 2, term = 5, lastIndex = 100, diskId = 'first' } = {}): Introduction {
  return {
    version: protocolVersion,
    node: n2,
    diskId: asDiskId(diskId),
    epoch: asProcessEpoch(epoch),
    httpUrl: '',
    disk: { term: asTerm(term), lastIndex: asIndex(lastIndex) },
    founding: { members: '', limits: {}, backup: null, clusterId: null, record: null, founded: true },
    program: firstProgram,
    now: null,
    address: null,
    memberSince: asIndex(0),
  }
}

/** n2 acknowledges the log of the term up to the index. */
function accepted(term: number, matchIndex: number): Message {
  return { kind: 'appendAccepted', term: asTerm(term), round: 1, matchIndex: asIndex(matchIndex) }
}

/** n2 says that it has no such entry. */
function denied(term: number, index: number): Message {
  const [rejectedIndex, hintIndex] = [asIndex(index), asIndex(index - 1)]
  return { kind: 'appendRejected', term: asTerm(term), round: 1, rejectedIndex, hintIndex, hintTerm: asTerm(term) }
}

/** Histories in which n2, in epoch 1, has acknowledged the log of term 5 up to entry 100. */
function histories(): PeerHistories {
  const known = new PeerHistories([])
  known.met(n2, disk, asProcessEpoch(1))
  known.heard(n2, accepted(5, 100))
  return known
}

t.test('a peer that comes back with everything that it acknowledged has lost nothing', async (t) => {
  t.equal(histories().refusalOf(coming(), null), null)
  t.equal(histories().refusalOf(coming({ lastIndex: 200 }), null), null)
  t.equal(new PeerHistories([]).refusalOf(coming({ term: 0, lastIndex: 0 }), null), null, 'nothing is known of it')
})

t.test('a peer that is still in the term but lacks entries that it acknowledged has lost data', async (t) => {
  t.equal(histories().refusalOf(coming({ lastIndex: 99 }), null), 'lost_data')
})

t.test('a peer with a lower term than that of its acknowledgment has lost its hard state', async (t) => {
  t.equal(histories().refusalOf(coming({ term: 4, lastIndex: 1000 }), null), 'lost_data')
})

t.test('H31 a peer with a higher term may have truncated what it acknowledged, and has lost nothing', async (t) => {
  t.equal(histories().refusalOf(coming({ term: 6, lastIndex: 95 }), null), null)
  t.equal(histories().refusalOf(coming({ term: 6, lastIndex: 0 }), null), null)
})

t.test(
  'a process is not compared with its own acknowledgments, because it describes its disk at its start',
  async (t) => {
    t.equal(histories().refusalOf(coming({ epoch: 1, term: 0, lastIndex: 0 }), null), null)
    const known = histories()
    known.met(n2, disk, asProcessEpoch(2))
    t.equal(
      known.refusalOf(coming({ epoch: 2, lastIndex: 99 }), null),
      'lost_data',
      'but its disk had what epoch 1 acknowledged',
    )
  },
)

t.test('a peer with an older process epoch than one already seen is rejected as old_run', async (t) => {
  const known = histories()
  known.met(n2, disk, asProcessEpoch(7))
  t.equal(known.refusalOf(coming({ epoch: 6 }), null), 'old_run')
  t.equal(known.refusalOf(coming({ epoch: 7 }), null), null)
  known.met(n2, disk, asProcessEpoch(3))
  t.equal(known.refusalOf(coming({ epoch: 6 }), null), 'old_run', 'the highest run counts')
})

t.test('a new disk of the same node is not compared with what the old one acknowledged', async (t) => {
  const known = histories()
  t.equal(known.refusalOf(coming({ diskId: 'second', epoch: 2, term: 0, lastIndex: 0 }), null), null)
  known.met(n2, asDiskId('second'), asProcessEpoch(1))
  known.heard(n2, accepted(2, 10))
  t.equal(known.refusalOf(coming({ diskId: 'second', epoch: 2, term: 2, lastIndex: 9 }), null), 'lost_data')
  t.equal(known.refusalOf(coming({ diskId: 'second', epoch: 2, term: 2, lastIndex: 10 }), null), null)
})

t.test('H31 of two acknowledgments, the one with the higher term is newer, whatever its index', async (t) => {
  const known = histories()
  known.heard(n2, accepted(6, 95))
  t.equal(known.refusalOf(coming({ term: 6, lastIndex: 95 }), null), null)
  t.equal(known.refusalOf(coming({ term: 6, lastIndex: 94 }), null), 'lost_data')
  known.heard(n2, accepted(5, 1000))
  known.heard(n2, accepted(6, 90))
  t.equal(known.refusalOf(coming({ term: 6, lastIndex: 95 }), null), null, 'late acknowledgements change nothing')
  t.equal(known.refusalOf(coming({ term: 6, lastIndex: 94 }), null), 'lost_data')
})

t.test('an acknowledgment belongs to the process of the latest handshake', async (t) => {
  const known = histories()
  known.met(n2, disk, asProcessEpoch(2))
  known.heard(n2, accepted(5, 150))
  t.equal(known.refusalOf(coming({ epoch: 2, lastIndex: 100 }), null), null, 'it has acknowledged that since it began')
  t.equal(known.refusalOf(coming({ epoch: 3, lastIndex: 149 }), null), 'lost_data')
})

t.test('a process that reports its log end is not checked by single responses, in any handshake order', async (t) => {
  const known = histories()
  known.met(n2, disk, asProcessEpoch(2), true)
  known.met(n2, disk, asProcessEpoch(2), false)
  known.heard(n2, accepted(5, 100))
  t.ok(known.heard(n2, denied(5, 50)))
  known.met(n2, disk, asProcessEpoch(3), false)
  known.heard(n2, accepted(5, 100))
  t.notOk(known.heard(n2, denied(5, 50)), 'another process may have another program')
})

t.test('acknowledgments from a peer without a handshake are ignored', async (t) => {
  const known = new PeerHistories([])
  known.heard(n2, accepted(5, 100))
  t.equal(known.takeChanges(), null)
})

t.test(
  'changes are returned once, together with everything else that is known, and can be restored from disk',
  async (t) => {
    const known = histories()
    known.met(n3, disk, asProcessEpoch(4))
    const news = known.takeChanges() ?? []
    const expected: readonly PeerHistory[] = [
      {
        node: n2,
        diskId: disk,
        epoch: asProcessEpoch(1),
        ackTerm: asTerm(5),
        ackIndex: asIndex(100),
        ackEpoch: asProcessEpoch(1),
      },
      {
        node: n3,
        diskId: disk,
        epoch: asProcessEpoch(4),
        ackTerm: asTerm(0),
        ackIndex: asIndex(0),
        ackEpoch: asProcessEpoch(0),
      },
    ]
    t.same(news, expected)
    t.equal(known.takeChanges(), null)
    known.met(n3, disk, asProcessEpoch(4))
    known.heard(n2, accepted(5, 100))
    t.equal(known.takeChanges(), null, 'nothing of this is new')
    const again = new PeerHistories(news)
    t.equal(again.takeChanges(), null, 'it is on disk')
    t.equal(again.refusalOf(coming({ lastIndex: 99 }), null), 'lost_data')
    again.heard(n2, accepted(5, 101))
    t.equal(again.takeChanges()?.[0]?.ackIndex, 101)
  },
)

t.test(
  'a 0.1.0 member that has become leader is not suspected of data loss when it rejects a late append',
  async (t) => {
    const known = new PeerHistories([])
    known.met(n2, disk, asProcessEpoch(1), false)
    known.heard(n2, accepted(5, 100))
    const place = { prevLogIndex: asIndex(100), prevLogTerm: asTerm(5), leaderCommit: asIndex(100) }
    known.heard(n2, { kind: 'appendEntries', term: asTerm(6), round: 1, entries: [], ...place })
    t.ok(known.heard(n2, denied(6, 100)))
  },
)
