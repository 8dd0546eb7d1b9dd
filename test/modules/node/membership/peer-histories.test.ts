import t from 'tap'
import type { Handshake } from '../../../../src/codec/handshake.ts'
import { firstRelease, protocolVersion } from '../../../../src/codec/handshake.ts'
import { asDiskId, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import { PeerHistories } from '../../../../src/node/membership/peer-histories.ts'
import type { Message } from '../../../../src/raft/message.ts'
import type { PeerHistory } from '../../../../src/storage/log-store.ts'

const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const disk = asDiskId('first')

/** The handshake of n2 after a restart, which reports the log position on its disk. */
function restartHandshake({ epoch = 2, term = 5, lastIndex = 100, diskId = 'first' } = {}): Handshake {
  return {
    version: protocolVersion,
    node: n2,
    diskId: asDiskId(diskId),
    epoch: asProcessEpoch(epoch),
    httpUrl: '',
    disk: { term: asTerm(term), lastIndex: asIndex(lastIndex) },
    bootstrap: { members: '', limits: {}, backup: null, clusterId: null, record: null, bootstrapped: true },
    releaseInfo: firstRelease,
    now: null,
    address: null,
    memberSince: asIndex(0),
  }
}

/** n2 acknowledges the log of the term up to the index. */
function accepted(term: number, matchIndex: number): Message {
  return { kind: 'appendAccepted', term: asTerm(term), round: 1, matchIndex: asIndex(matchIndex) }
}

/** Histories in which n2, in epoch 1, has acknowledged the log of term 5 up to entry 100. */
function histories(): PeerHistories {
  const known = new PeerHistories([])
  known.peerAccepted(n2, disk, asProcessEpoch(1))
  known.onMessage(n2, accepted(5, 100))
  return known
}

t.test('a peer that comes back with everything that it acknowledged has lost nothing', async (t) => {
  t.equal(histories().validatePeer(restartHandshake(), null), null)
  t.equal(histories().validatePeer(restartHandshake({ lastIndex: 200 }), null), null)
  t.equal(
    new PeerHistories([]).validatePeer(restartHandshake({ term: 0, lastIndex: 0 }), null),
    null,
    'nothing is known of it',
  )
})

t.test('a peer that is still in the term but lacks entries that it acknowledged has lost data', async (t) => {
  t.equal(histories().validatePeer(restartHandshake({ lastIndex: 99 }), null), 'lost_data')
})

t.test('a peer with a lower term than that of its acknowledgment has lost its hard state', async (t) => {
  t.equal(histories().validatePeer(restartHandshake({ term: 4, lastIndex: 1000 }), null), 'lost_data')
})

t.test('H31 a peer with a higher term may have truncated what it acknowledged, and has lost nothing', async (t) => {
  t.equal(histories().validatePeer(restartHandshake({ term: 6, lastIndex: 95 }), null), null)
  t.equal(histories().validatePeer(restartHandshake({ term: 6, lastIndex: 0 }), null), null)
})

t.test(
  'a process is not compared with its own acknowledgments, because it describes its disk at its start',
  async (t) => {
    t.equal(histories().validatePeer(restartHandshake({ epoch: 1, term: 0, lastIndex: 0 }), null), null)
    const known = histories()
    known.peerAccepted(n2, disk, asProcessEpoch(2))
    t.equal(
      known.validatePeer(restartHandshake({ epoch: 2, lastIndex: 99 }), null),
      'lost_data',
      'but its disk had what epoch 1 acknowledged',
    )
  },
)

t.test('a peer with an older process epoch than one already seen is rejected as old_run', async (t) => {
  const known = histories()
  known.peerAccepted(n2, disk, asProcessEpoch(7))
  t.equal(known.validatePeer(restartHandshake({ epoch: 6 }), null), 'old_run')
  t.equal(known.validatePeer(restartHandshake({ epoch: 7 }), null), null)
  known.peerAccepted(n2, disk, asProcessEpoch(3))
  t.equal(known.validatePeer(restartHandshake({ epoch: 6 }), null), 'old_run', 'the highest run counts')
})

t.test('a new disk of the same node is not compared with what the old one acknowledged', async (t) => {
  const known = histories()
  t.equal(known.validatePeer(restartHandshake({ diskId: 'second', epoch: 2, term: 0, lastIndex: 0 }), null), null)
  known.peerAccepted(n2, asDiskId('second'), asProcessEpoch(1))
  known.onMessage(n2, accepted(2, 10))
  t.equal(
    known.validatePeer(restartHandshake({ diskId: 'second', epoch: 2, term: 2, lastIndex: 9 }), null),
    'lost_data',
  )
  t.equal(known.validatePeer(restartHandshake({ diskId: 'second', epoch: 2, term: 2, lastIndex: 10 }), null), null)
})

t.test('H31 of two acknowledgments, the one with the higher term is newer, whatever its index', async (t) => {
  const known = histories()
  known.onMessage(n2, accepted(6, 95))
  t.equal(known.validatePeer(restartHandshake({ term: 6, lastIndex: 95 }), null), null)
  t.equal(known.validatePeer(restartHandshake({ term: 6, lastIndex: 94 }), null), 'lost_data')
  known.onMessage(n2, accepted(5, 1000))
  known.onMessage(n2, accepted(6, 90))
  t.equal(
    known.validatePeer(restartHandshake({ term: 6, lastIndex: 95 }), null),
    null,
    'late acknowledgements change nothing',
  )
  t.equal(known.validatePeer(restartHandshake({ term: 6, lastIndex: 94 }), null), 'lost_data')
})

t.test('an acknowledgment belongs to the process of the latest handshake', async (t) => {
  const known = histories()
  known.peerAccepted(n2, disk, asProcessEpoch(2))
  known.onMessage(n2, accepted(5, 150))
  t.equal(
    known.validatePeer(restartHandshake({ epoch: 2, lastIndex: 100 }), null),
    null,
    'it has acknowledged that since it began',
  )
  t.equal(known.validatePeer(restartHandshake({ epoch: 3, lastIndex: 149 }), null), 'lost_data')
})

t.test('acknowledgments from a peer without a handshake are ignored', async (t) => {
  const known = new PeerHistories([])
  known.onMessage(n2, accepted(5, 100))
  t.equal(known.takeChanges(), null)
})

t.test(
  'changes are returned once, together with everything else that is known, and can be restored from disk',
  async (t) => {
    const known = histories()
    known.peerAccepted(n3, disk, asProcessEpoch(4))
    const changes = known.takeChanges() ?? []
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
    t.same(changes, expected)
    t.equal(known.takeChanges(), null)
    known.peerAccepted(n3, disk, asProcessEpoch(4))
    known.onMessage(n2, accepted(5, 100))
    t.equal(known.takeChanges(), null, 'nothing of this is new')
    const again = new PeerHistories(changes)
    t.equal(again.takeChanges(), null, 'it is on disk')
    t.equal(again.validatePeer(restartHandshake({ lastIndex: 99 }), null), 'lost_data')
    again.onMessage(n2, accepted(5, 101))
    t.equal(again.takeChanges()?.[0]?.ackIndex, 101)
  },
)
