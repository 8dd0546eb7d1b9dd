// Tests the leader's side of AppendEntries (§5.3): what it sends, and how it handles the responses.
import t from 'tap'
import { asIndex, asNodeId } from '../../../src/base/ids.ts'
import { isLateAcknowledgement } from '../../../src/raft/replication.ts'
import {
  accepted,
  becomeLeader,
  entriesFrom,
  give,
  lines,
  persistAll,
  propose,
  receive,
  rejected,
  roleOf,
  sent,
  startCore,
  tickAfter,
} from '../../support/raft/core.ts'
import type { Message } from '../../../src/raft/message.ts'
import type { Core } from '../../support/raft/core.ts'

const n2 = asNodeId('n2')
const n3 = asNodeId('n3')

/** A leader of term 1 whose peers have acknowledged its no-op. */
function settledLeader(options = {}): Core {
  const core = startCore({ options })
  becomeLeader(core)
  for (const peer of [n2, n3]) receive(core, peer, accepted({ term: 1, match: 1 }))
  tickAfter(core, 0)
  return core
}

function progressOf(core: Core, peer: typeof n2) {
  const progress = roleOf(core, 'leader').progress.get(peer)
  if (progress === undefined) throw new Error(`no progress of ${peer}`)
  return progress
}

t.test('a late acknowledgment of a committed entry can be deferred, unless something depends on it', async (t) => {
  const core = settledLeader()
  const late = accepted({ term: 1, match: 2 })
  const isLate = (from = n3, message: Message = late) => isLateAcknowledgement(core.state, message, from)
  propose(core, 'x')
  tickAfter(core, 0)
  persistAll(core)
  t.notOk(isLate(n2), 'it commits the entry')
  receive(core, n2, late)
  t.ok(isLate())
  t.notOk(isLate(n3, accepted({ term: 2, match: 2 })), 'it tells of a later term')
  t.notOk(isLate(n3, rejected({ term: 1, at: 2, hint: [1, 1] })), 'something is missing there')
  give(core, { kind: 'read', id: 1 })
  t.notOk(isLate(), 'it may confirm a read')
  const other = settledLeader()
  propose(other, 'x')
  t.notOk(isLateAcknowledgement(other.state, accepted({ term: 1, match: 1 }), n3), 'there is more to send')
  t.notOk(isLateAcknowledgement(startCore({}).state, late, n3), 'only a leader knows')
})

t.test('§5.2 a leader sends heartbeats to all members at its interval (LeaderBcastBeat)', async (t) => {
  const core = settledLeader()
  t.same(tickAfter(core, 74), [])
  t.same(sent(tickAfter(core, 1)), [
    '-> n2 appendEntries term 1 after 1/1 commit 1 round 2',
    '-> n3 appendEntries term 1 after 1/1 commit 1 round 2',
  ])
  t.equal(roleOf(core, 'leader').heartbeatDueAt, core.now + 75)
})

t.test(
  '§5.3 a proposal is written, and sent to all members at the end of the turn (LeaderStartReplication)',
  async (t) => {
    const core = settledLeader()
    t.same(lines(propose(core, 'x')), ['asks for write 3: entries 2/1:x'])
    t.same(lines(propose(core, 'y')), ['asks for write 4: entries 3/1:y'])
    t.same(lines(tickAfter(core, 0)), [
      '-> n2 appendEntries term 1 after 1/1 + 2/1:x 3/1:y commit 1 round 1',
      '-> n3 appendEntries term 1 after 1/1 + 2/1:x 3/1:y commit 1 round 1',
    ])
    t.same(tickAfter(core, 0), [], 'once')
  },
)

t.test('§5.3 a member that waits for a commit is told at once, the others with the next append', async (t) => {
  const core = settledLeader({ notifyCommit: 'awaited' })
  propose(core, 'x')
  tickAfter(core, 0)
  for (const peer of [n2, n3]) receive(core, peer, accepted({ term: 1, match: 2 }))
  t.equal(core.state.commitIndex, 2)
  t.same(tickAfter(core, 0), [])
  give(core, { kind: 'commitAwaited', by: n3, index: asIndex(2) })
  t.same(sent(tickAfter(core, 0)), ['-> n3 appendEntries term 1 after 2/1 commit 2 round 1'])
  t.same(tickAfter(core, 0), [], 'once')
  t.same(sent(tickAfter(core, 75)), [
    '-> n2 appendEntries term 1 after 2/1 commit 2 round 2',
    '-> n3 appendEntries term 1 after 2/1 commit 2 round 2',
  ])
})

t.test(
  '§5.3 appends are pipelined: the next one continues after the last one sent, not the last one acknowledged',
  async (t) => {
    const core = settledLeader()
    propose(core, 'x')
    tickAfter(core, 0)
    propose(core, 'y')
    t.same(sent(tickAfter(core, 0))[0], '-> n2 appendEntries term 1 after 2/1 + 3/1:y commit 1 round 1')
  },
)

t.test('thesis §10.2.1 messages and bytes in flight to one member are limited', async (t) => {
  for (const options of [{ inflightMessagesMax: 2 }, { inflightBytesMax: 2 * (48 + 1) }]) {
    const core = settledLeader(options)
    for (const payload of 'abcd') {
      propose(core, payload)
      tickAfter(core, 0)
    }
    t.equal(progressOf(core, n2).nextIndex, 4, 'two of the four are in flight')
    receive(core, 'n2', accepted({ term: 1, match: 2 }))
    t.same(sent(tickAfter(core, 0)), ['-> n2 appendEntries term 1 after 3/1 + 4/1:c 5/1:d commit 1 round 1'])
    receive(core, 'n2', accepted({ term: 1, match: 5 }))
    t.match(progressOf(core, n2), { inflightBytes: 0, inflight: { length: 0 } })
  }
})

t.test('B35 appends are split at the byte limit without gaps, and a single entry always fits', async (t) => {
  const limit = 200
  for (const lengths of [
    [51, 52],
    [51, 53, 52],
    [51, 54],
    [300, 1, 300],
    [1, 1, 1, 1, 300, 1],
  ]) {
    const core = settledLeader({ appendBytesMax: limit })
    for (const length of lengths) propose(core, 'x'.repeat(length))
    let next = 2
    for (const effect of tickAfter(core, 0)) {
      if (effect.kind !== 'send' || effect.to !== n2 || effect.message.kind !== 'appendEntries') continue
      const { entries, prevLogIndex } = effect.message
      t.equal(prevLogIndex, next - 1)
      t.ok(entries.length === 1 || entries.reduce((sum, { payload }) => sum + payload.length + 48, 0) <= limit)
      next += entries.length
    }
    t.equal(next, 2 + lengths.length, `all of ${lengths.join()}`)
  }
})

t.test(
  '§5.3 a majority that has an entry on disk commits it and all before it (LeaderCommitPrecedingEntries)',
  async (t) => {
    const core = startCore({ term: 2, log: [1, 2] })
    becomeLeader(core)
    t.same(lines(receive(core, 'n2', accepted({ term: 3, match: 2 }))), [], 'entries of earlier terms are not counted')
    t.same(
      lines(receive(core, 'n2', accepted({ term: 3, match: 3 }))),
      ['asks for entries 1..2'],
      'applied as soon as they are read',
    )
    t.equal(core.state.commitIndex, 3)
  },
)

t.test(
  '§5.3 a new commit index is sent at the end of the turn, without waiting for a heartbeat (LeaderCommitEntry)',
  async (t) => {
    const core = settledLeader()
    propose(core, 'x')
    tickAfter(core, 0)
    t.same(receive(core, 'n2', accepted({ term: 1, match: 2 })), [], "both n2 and the leader's own disk are needed")
    t.same(lines(persistAll(core)), ['applies 2/1:x'])
    t.same(sent(tickAfter(core, 0)), [
      '-> n2 appendEntries term 1 after 2/1 commit 2 round 1',
      '-> n3 appendEntries term 1 after 2/1 commit 2 round 1',
    ])
  },
)

t.test(
  '§5.3 B18 B21 an entry is committed by the acknowledgements of a majority, duplicates not counted (LeaderAcknowledgeCommit)',
  async (t) => {
    for (const [members, needed] of [
      [1, 0],
      [2, 1],
      [3, 1],
      [4, 2],
      [5, 2],
      [7, 3],
      [9, 4],
    ] as const) {
      const core = startCore({ members })
      becomeLeader(core)
      let acknowledgements = 0
      for (let peer = 2; core.state.commitIndex === 0 && peer <= members; peer++) {
        for (let copy = 0; copy < 3; copy++) receive(core, `n${peer}`, accepted({ term: 1, match: 1 }))
        acknowledgements++
      }
      t.equal(acknowledgements, needed, `of ${members}; the same acknowledgement three times counts once`)
      t.equal(core.state.commitIndex, 1)
    }
  },
)

t.test(
  '§5.3 a rejection leads the leader back to where the logs can agree, a term at a time (LeaderSyncFollowerLog)',
  async (t) => {
    const core = startCore({ term: 7, log: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6] })
    becomeLeader(core)
    const next = (hint: readonly [number, number]) => {
      receive(core, 'n2', rejected({ term: 8, at: progressOf(core, n2).nextIndex - 1, hint }))
      return progressOf(core, n2).nextIndex
    }
    t.equal(next([9, 6]), 10, 'it is shorter')
    t.equal(next([8, 4]), 6, 'the follower has more entries of term 4')
    t.equal(next([4, 3]), 4, 'the follower has a term that the leader lacks')
    t.equal(next([2, 1]), 3)
    t.equal(next([0, 0]), 1)
    t.equal(progressOf(core, n2).matchIndex, 0, 'B15 a rejected index does not count as a match')
  },
)

t.test('§5.3 a leader reads entries that it no longer has in memory from its disk before it sends them', async (t) => {
  const core = startCore({ term: 1, log: [1, 1, 1], options: { appendBytesMax: 100 } })
  becomeLeader(core)
  receive(core, 'n2', rejected({ term: 2, at: 3, hint: [1, 1] }))
  t.same(lines(tickAfter(core, 0)), ['asks for entries 2..3'])
  t.same(
    lines(tickAfter(core, 75)).slice(0, 1),
    ['-> n2 appendEntries term 2 after 1/1 commit 0 round 2'],
    'heartbeats go on',
  )
  t.same(lines(give(core, { kind: 'entriesLoaded', load: 1, entries: entriesFrom(2, [1]) })), [
    '-> n2 appendEntries term 2 after 1/1 + 2/1 commit 0 round 2',
  ])
  receive(core, 'n2', accepted({ term: 2, match: 2, round: 2 }))
  t.same(lines(tickAfter(core, 0)), ['asks for entries 3..3'])

  receive(core, 'n2', rejected({ term: 2, at: 2, hint: [1, 1], round: 2 }))
  t.equal(progressOf(core, n2).nextIndex, 3, 'not below what the member has acknowledged')
  give(core, { kind: 'peerConnected', peer: n2, restarted: true })
  t.same(
    give(core, { kind: 'entriesLoaded', load: 2, entries: entriesFrom(3, [1]) }),
    [],
    'these were read for a link that is gone',
  )
})

t.test('§5.3 entries read from disk are not sent if the member has received them meanwhile', async (t) => {
  const core = startCore({ term: 1, log: [1, 1, 1] })
  becomeLeader(core)
  receive(core, 'n2', rejected({ term: 2, at: 3, hint: [1, 1] }))
  t.same(lines(tickAfter(core, 0)), ['asks for entries 2..3'])
  receive(core, 'n2', accepted({ term: 2, match: 3 }))
  t.same(give(core, { kind: 'entriesLoaded', load: 1, entries: entriesFrom(2, [1, 1]) }), [])
  t.match(sent(tickAfter(core, 0)), ['after 3/1 + 4/2'])
})

t.test('B31 B32 stale responses change neither the match index, the next index nor the pipeline', async (t) => {
  const core = settledLeader()
  for (const payload of 'abc') propose(core, payload)
  tickAfter(core, 0)
  receive(core, 'n2', accepted({ term: 1, match: 3 }))
  const before = structuredClone(progressOf(core, n2))
  receive(core, 'n2', accepted({ term: 1, match: 2 }))
  receive(core, 'n2', rejected({ term: 1, at: 3, hint: [0, 0] }))
  receive(core, 'n2', rejected({ term: 1, at: 2, hint: [1, 1] }))
  receive(core, 'n2', rejected({ term: 1, at: 9, hint: [9, 1] }))
  t.same(progressOf(core, n2), before)

  receive(core, 'n2', accepted({ term: 1, match: 99 }))
  t.equal(progressOf(core, n2).matchIndex, 3, 'nor can a member acknowledge more than the log has')
})

t.test('B32 the rejection of an append from an earlier term does not move the probe', async (t) => {
  const core = startCore({ term: 1, log: [1, 1, 1, 1] })
  becomeLeader(core)
  receive(core, 'n2', rejected({ term: 2, at: 4, hint: [0, 0], round: 0 }))
  t.equal(progressOf(core, n2).nextIndex, 5)
  receive(core, 'n2', rejected({ term: 2, at: 4, hint: [0, 0], round: 1 }))
  t.equal(progressOf(core, n2).nextIndex, 1, 'but the rejection from an empty log does')
})

t.test('the rejection from a member with an empty log counts as contact', async (t) => {
  const core = startCore({ term: 1, log: [1] })
  becomeLeader(core)
  tickAfter(core, 75)
  receive(core, 'n2', rejected({ term: 2, at: 1, hint: [0, 0], round: 2 }))
  tickAfter(core, core.state.options.electionTimeoutMaxMs)
  t.equal(core.state.role.kind, 'leader')
})

t.test('B32 while probing, only the newest rejection counts', async (t) => {
  const core = startCore({ term: 1, log: [1, 1, 1, 1] })
  becomeLeader(core)
  receive(core, 'n2', rejected({ term: 2, at: 4, hint: [2, 1] }))
  tickAfter(core, 0)
  receive(core, 'n2', rejected({ term: 2, at: 4, hint: [0, 0] }))
  t.match(progressOf(core, n2), { mode: 'probe', nextIndex: 3 })
})

t.test(
  '§5.3 a lost probe is repeated with the next heartbeat, a lost append of the pipeline after its rejection',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    t.same(tickAfter(core, 10), [])
    t.match(sent(tickAfter(core, 65))[0], 'after 0/0 + 1/1', 'the no-op again')
    for (const peer of [n2, n3]) receive(core, peer, accepted({ term: 1, match: 1, round: 2 }))
    propose(core, 'x')
    tickAfter(core, 0)
    propose(core, 'y')
    tickAfter(core, 0)
    receive(core, 'n2', rejected({ term: 1, at: 2, hint: [1, 1], round: 2 }))
    t.match(sent(tickAfter(core, 0))[0], 'after 1/1 + 2/1:x 3/1:y', 'both again')
  },
)

t.test('§5.3 the entries that a probe carried count as sent once the member accepts it', async (t) => {
  const core = startCore()
  becomeLeader(core)
  receive(core, 'n2', accepted({ term: 1, match: 0 }))
  t.match(progressOf(core, n2), { mode: 'replicate', nextIndex: 2, inflight: [{ lastIndex: 1 }] })
  t.same(sent(tickAfter(core, 0)), [], 'its disk is slow, so nothing is sent twice')
  receive(core, 'n2', accepted({ term: 1, match: 1 }))
  t.match(progressOf(core, n2), { matchIndex: 1, inflight: { length: 0 }, inflightBytes: 0 })
})

t.test(
  "a new connection resumes after the match index, or at the end of the leader's log if the peer restarted",
  async (t) => {
    const core = settledLeader()
    propose(core, 'x')
    propose(core, 'y')
    tickAfter(core, 0)
    persistAll(core)
    receive(core, 'n2', accepted({ term: 1, match: 2 }))
    give(core, { kind: 'peerConnected', peer: n2, restarted: false })
    t.match(progressOf(core, n2), {
      mode: 'probe',
      matchIndex: 2,
      nextIndex: 3,
      inflight: { length: 0 },
      inflightBytes: 0,
    })
    give(core, { kind: 'peerConnected', peer: n2, restarted: true })
    t.match(
      progressOf(core, n2),
      { mode: 'probe', matchIndex: 0, nextIndex: 4 },
      'B22 its earlier acknowledgements no longer count',
    )
    t.equal(core.state.commitIndex, 2, 'what is committed stays committed')
  },
)
