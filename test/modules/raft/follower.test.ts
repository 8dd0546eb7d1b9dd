// Tests the follower's side of AppendEntries (§5.3): which entries it keeps and commits, and when it responds.
import t from 'tap'
import {
  append,
  becomeFollowerOf,
  becomeLeader,
  becomePreCandidate,
  entriesFrom,
  give,
  lines,
  persistAll,
  propose,
  receive,
  roleOf,
  sent,
  startCore,
  tickAfter,
} from '../../support/raft/core.ts'
import type { Core } from '../../support/raft/core.ts'

/** A follower of n2 in term 1 with three entries, all durable and acknowledged; the newest round is 2. */
function settledFollower(): Core {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  receive(core, 'n2', append({ term: 1, round: 2, entries: entriesFrom(1, [1, 1, 1]) }))
  persistAll(core)
  return core
}

t.test('§5.3 a follower keeps an append only if it has the entry before it (FollowerCheckMsgApp)', async (t) => {
  for (const [after, answer] of [
    [[0, 0], 'appendAccepted term 3 match 0'],
    [[1, 1], 'appendAccepted term 3 match 1'],
    [[2, 2], 'appendAccepted term 3 match 2'],
    [[1, 2], 'appendRejected term 3 at 1 hint 1/1'],
    [[2, 3], 'appendRejected term 3 at 2 hint 2/2'],
    [[3, 3], 'appendRejected term 3 at 3 hint 2/2'],
    [[9, 1], 'appendRejected term 3 at 9 hint 1/1'],
  ] as const) {
    const core = startCore({ term: 3, log: [1, 2] })
    t.same(sent(receive(core, 'n2', append({ term: 3, after }))), [`-> n2 ${answer} round 1`])
  }
})

t.test(
  '§5.3 a follower drops a conflicting entry and all that follow it, and keeps those that agree (FollowerAppendEntries)',
  async (t) => {
    for (const [after, terms, writes, log] of [
      [[2, 2], [3], ' entries 3/3', [1, 2, 3]],
      [[1, 1], [3, 4], ' drop from 2 entries 2/3 3/4', [1, 3, 4]],
      [[0, 0], [1], null, [1, 2]],
      [[0, 0], [3], ' drop from 1 entries 1/3', [3]],
      [[0, 0], [1, 2, 3], ' entries 3/3', [1, 2, 3]],
      [[0, 0], [1, 3], ' drop from 2 entries 2/3', [1, 3]],
    ] as const) {
      const core = startCore({ term: 4, log: [1, 2] })
      const entries = entriesFrom(after[0] + 1, terms)
      const asked = lines(receive(core, 'n2', append({ term: 4, after, entries }))).filter((line) =>
        line.startsWith('asks'),
      )
      t.same(asked, writes === null ? [] : [`asks for write 1:${writes}`])
      t.same(
        core.state.log.spans.map(({ term }) => term),
        log,
      )
    }
  },
)

t.test(
  '§5.3 B25 B26 an append of entries that the log already has neither writes them again nor shortens the log',
  async (t) => {
    const core = settledFollower()
    t.same(lines(receive(core, 'n2', append({ term: 1, round: 2, entries: entriesFrom(1, [1, 1]) }))), [
      '-> n2 appendAccepted term 1 match 3 round 2',
    ])
    t.same(lines(receive(core, 'n2', append({ term: 1, round: 2, after: [1, 1], entries: entriesFrom(2, [1]) }))), [
      '-> n2 appendAccepted term 1 match 3 round 2',
    ])
    t.equal(core.state.log.lastIndex, 3)
    // LogReplicationWithReorderedMessage: the later append arrives first and is rejected; the earlier one carries every entry.
    const late = startCore()
    becomeFollowerOf(late, 'n2', 1)
    t.match(sent(receive(late, 'n2', append({ term: 1, after: [2, 1], entries: entriesFrom(3, [1]) })))[0], 'hint 0/0')
    receive(late, 'n2', append({ term: 1, entries: entriesFrom(1, [1, 1, 1]) }))
    receive(late, 'n2', append({ term: 1, entries: entriesFrom(1, [1, 1]) }))
    t.equal(late.state.log.lastIndex, 3)
  },
)

t.test('§5.3 B27 an append from before the commit index is acknowledged and changes nothing', async (t) => {
  const core = settledFollower()
  receive(core, 'n2', append({ term: 1, round: 2, after: [3, 1], commit: 3 }))
  t.same(
    lines(receive(core, 'n2', append({ term: 1, round: 2, after: [1, 1], entries: entriesFrom(2, [1]), commit: 1 }))),
    ['-> n2 appendAccepted term 1 match 3 round 2'],
  )
  t.match(core.state, { commitIndex: 3, log: { lastIndex: 3 } })
})

t.test(
  '§5.3 a follower commits what the leader has committed, as far as it has received it (FollowerCommitEntry)',
  async (t) => {
    const core = startCore()
    becomeFollowerOf(core, 'n2', 1)
    t.same(lines(receive(core, 'n2', append({ term: 1, entries: entriesFrom(1, [1, 1], 'x'), commit: 1 }))), [
      'asks for write 2: entries 1/1:x 2/1:x',
      'applies 1/1:x',
    ])
    receive(core, 'n2', append({ term: 1, after: [2, 1], commit: 9 }))
    t.equal(core.state.commitIndex, 2)
    t.same(
      lines(receive(core, 'n2', append({ term: 1, after: [2, 1], entries: entriesFrom(3, [1]), commit: 0 }))).at(-1),
      'applies 3/1',
    )
  },
)

t.test("§5.3 B14 an append with a lower commit index does not lower the follower's", async (t) => {
  const core = settledFollower()
  receive(core, 'n2', append({ term: 1, round: 2, after: [3, 1], commit: 3 }))
  receive(core, 'n2', append({ term: 1, round: 3, after: [3, 1], commit: 1 }))
  t.equal(core.state.commitIndex, 3)
})

t.test(
  '§5.3 B20 B30 an append commits and acknowledges only up to its own last entry, whatever the log holds beyond it',
  async (t) => {
    const core = startCore({ term: 2, log: [1, 2, 2, 2] })
    t.same(
      sent(receive(core, 'n2', append({ term: 3, after: [1, 1], commit: 4 })))[0],
      '-> n2 appendAccepted term 3 match 1 round 1 (after write 1)',
    )
    t.equal(core.state.commitIndex, 1)
  },
)

t.test('§5.1 B01 a follower acknowledges only what is on its disk, once per completed write', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  t.same(sent(receive(core, 'n2', append({ term: 1, entries: entriesFrom(1, [1, 1]) }))), [])
  t.same(sent(receive(core, 'n2', append({ term: 1, after: [2, 1], entries: entriesFrom(3, [1]) }))), [])
  t.same(sent(give(core, { kind: 'persisted', writeNumber: core.state.durability.lastWrite })), [
    '-> n2 appendAccepted term 1 match 3 round 1',
  ])
})

t.test(
  'H35 a follower responds to a new round at once with its durable index, even if the append carries entries',
  async (t) => {
    const core = settledFollower()
    const entries = entriesFrom(4, [1])
    t.same(sent(receive(core, 'n2', append({ term: 1, round: 3, after: [3, 1], entries }))), [
      '-> n2 appendAccepted term 1 match 3 round 3',
    ])
    t.same(sent(receive(core, 'n2', append({ term: 1, round: 4, after: [4, 1] }))), [
      '-> n2 appendAccepted term 1 match 3 round 4',
    ])
    t.same(
      sent(receive(core, 'n2', append({ term: 1, round: 4, after: [4, 1], commit: 3 }))),
      [],
      'a new commit index alone is not answered',
    )
    t.same(sent(persistAll(core)), ['-> n2 appendAccepted term 1 match 4 round 4'])
  },
)

t.test('§5.2 B48 an append of the leader resets the election timer, even if the logs do not match', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  tickAfter(core, 400)
  t.match(sent(receive(core, 'n2', append({ term: 1, round: 2, after: [9, 1] })))[0], 'appendRejected')
  t.equal(roleOf(core, 'follower').electionDeadline, 900)
})

t.test('B54 B34 a duplicate or late heartbeat resets no timer, whatever entry it refers to', async (t) => {
  const core = settledFollower()
  tickAfter(core, 400)
  t.same(sent(receive(core, 'n2', append({ term: 1, round: 1, after: [0, 0] }))), [])
  receive(core, 'n2', append({ term: 1, round: 2, after: [9, 1] }))
  t.equal(roleOf(core, 'follower').electionDeadline, 500)
})

t.test('§5.3 a completed write is acknowledged only to the leader of the current term', async (t) => {
  const core = settledFollower()
  receive(core, 'n2', append({ term: 1, round: 3, after: [3, 1], entries: entriesFrom(4, [1]) }))
  tickAfter(core, 500)
  t.equal(core.state.role.kind, 'preCandidate')
  t.same(sent(persistAll(core)), [])
})

t.test(
  '§5.3 a member that has asked for pre-votes follows the leader again at the next round, and then keeps entries',
  async (t) => {
    const core = startCore({ term: 1 })
    becomePreCandidate(core)
    t.same(lines(receive(core, 'n3', append({ term: 1, entries: entriesFrom(1, [1]) }))), [
      'asks for write 1: entries 1/1',
      '-> n3 appendAccepted term 1 match 0 round 1',
      'follows n3 in term 1',
    ])
  },
)

t.test(
  '§5.3 entries written as leader are not acknowledged to the next leader (LeaderMsgAppSelfAckAfterTermChange)',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    propose(core, 'x')
    t.same(sent(receive(core, 'n2', append({ term: 2, after: [1, 1] }))), [
      '-> n2 appendAccepted term 2 match 1 round 1 (after write 4)',
    ])
    t.same(sent(persistAll(core)), [])
    t.equal(core.state.durability.durableIndex, 2, 'although they are on disk')
  },
)
