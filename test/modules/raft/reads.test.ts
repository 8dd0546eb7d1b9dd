// Tests linearizable reads (thesis §6.4): their read index, the round that confirms them, and their rejection when
// there is no leader.
import assert from 'node:assert/strict'
import t from 'tap'
import { asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import {
  accepted,
  append,
  becomeCandidate,
  becomeFollowerOf,
  becomeLeader,
  becomePreCandidate,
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
import type { Core } from '../../support/raft/core.ts'

const read = (id: number) => ({ kind: 'read', id }) as const
const readIndex = (id: number) => ({ kind: 'readIndex', term: asTerm(1), id }) as const

/** A leader of term 1 that has committed its no-op. Round 1 has been acknowledged. */
function servingLeader(members = 3): Core {
  const core = startCore({ members })
  becomeLeader(core)
  for (const peer of core.state.members.slice(1)) receive(core, peer, accepted({ term: 1, match: 1 }))
  tickAfter(core, 0)
  return core
}

t.test(
  'thesis §6.4 a read starts a round at once and is ready when a majority has acknowledged it (ReadOnlyOptionSafe, B74)',
  async (t) => {
    const core = servingLeader()
    t.same(give(core, read(7)), [])
    t.same(sent(tickAfter(core, 0)), [
      '-> n2 appendEntries term 1 after 1/1 commit 1 round 2',
      '-> n3 appendEntries term 1 after 1/1 commit 1 round 2',
    ])
    t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: 2 }))), ['may answer read 7 at 1'])
    t.same(lines(receive(core, 'n3', accepted({ term: 1, match: 1, round: 2 }))), [], 'once')
  },
)

t.test(
  "thesis §6.4 a rejected append confirms a read as well as an accepted one: both are of the leader's term",
  async (t) => {
    const core = servingLeader()
    propose(core, 'lost')
    tickAfter(core, 0)
    give(core, read(7))
    tickAfter(core, 0)
    t.same(lines(receive(core, 'n2', rejected({ term: 1, at: 2, hint: [1, 1], round: 2 }))), ['may answer read 7 at 1'])
  },
)

t.test(
  'thesis §6.4 B65 reads wait until the leader has committed an entry of its own term (ReadOnlyForNewLeader)',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    give(core, read(7))
    t.same(tickAfter(core, 0), [])
    receive(core, 'n2', accepted({ term: 1, match: 1 }))
    t.match(sent(tickAfter(core, 0))[0], 'round 2')
    t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: 2 }))), ['may answer read 7 at 1'])
  },
)

t.test(
  'thesis §6.4 a read is ready at the commit index, even while the leader still loads those entries from disk',
  async (t) => {
    const core = startCore({ term: 1, log: [1, 1, 1] })
    becomeLeader(core)
    t.same(lines(receive(core, 'n2', accepted({ term: 2, match: 4 }))), ['asks for entries 1..3'])
    give(core, read(7))
    tickAfter(core, 0)
    t.same(lines(receive(core, 'n2', accepted({ term: 2, match: 4, round: 2 }))), ['may answer read 7 at 4'])
  },
)

t.test('thesis §6.4 B67 responses to earlier rounds do not confirm a read, however many there are', async (t) => {
  const core = servingLeader(5)
  tickAfter(core, 75)
  give(core, read(7))
  tickAfter(core, 0)
  for (const peer of ['n2', 'n3', 'n4', 'n5']) {
    t.same(lines(receive(core, peer, accepted({ term: 1, match: 1, round: 2 }))), [])
  }
  t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: 3 }))), [])
  t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: 3 }))), [], 'the same answer twice counts once')
  t.same(lines(receive(core, 'n5', accepted({ term: 1, match: 1, round: 4 }))), [], 'a round that never began')
  t.same(lines(receive(core, 'n4', accepted({ term: 1, match: 1, round: 3 }))), ['may answer read 7 at 1'])
})

t.test('B67 the rejection of an append from an earlier term confirms no read, and is no contact', async (t) => {
  const follower = startCore({ term: 2 })
  const rejection = receive(follower, 'n2', append({ term: 1, round: 2 })).find((effect) => effect.kind === 'send')
  assert(rejection !== undefined)

  // The leader of term 1 also leads term 2. The rejection is delayed until that term has a round 2 of its own.
  const core = startCore({ term: 1 })
  becomeLeader(core)
  receive(core, 'n3', accepted({ term: 2, match: 1 }))
  give(core, read(7))
  t.match(sent(tickAfter(core, 10))[0], 'round 2')
  const contactAt = () => roleOf(core, 'leader').progress.get(asNodeId('n2'))?.contactAt
  const before = contactAt()

  t.same(lines(receive(core, 'n2', rejection.message)), [])
  t.equal(contactAt(), before)
  t.same(lines(receive(core, 'n2', accepted({ term: 2, match: 1, round: 2 }))), ['may answer read 7 at 1'])
  t.equal(contactAt(), core.now)
})

t.test('thesis §6.4 B18 B75 a read is confirmed by a majority, the leader included', async (t) => {
  for (const [members, needed] of [
    [1, 0],
    [2, 1],
    [3, 1],
    [4, 2],
    [5, 2],
    [6, 3],
  ] as const) {
    const core = servingLeader(members)
    give(core, read(7))
    let ready = lines(tickAfter(core, 0)).includes('may answer read 7 at 1')
    let answers = 0
    for (; !ready && answers < members - 1; answers++) {
      ready = receive(core, `n${answers + 2}`, accepted({ term: 1, match: 1, round: 2 })).length > 0
    }
    t.ok(ready)
    t.equal(answers, needed, `of ${members}`)
  }
})

t.test(
  'thesis §6.4 a read gets the commit index from when its round began, and does not wait for later commits',
  async (t) => {
    const core = servingLeader()
    propose(core, 'x')
    tickAfter(core, 0)
    give(core, read(7))
    tickAfter(core, 0)
    persistAll(core)
    t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 2, round: 1 }))), ['applies 2/1:x'])
    t.same(lines(receive(core, 'n3', accepted({ term: 1, match: 1, round: 2 }))), ['may answer read 7 at 1'])
  },
)

t.test(
  'thesis §6.4 reads share a round; those that arrive while one is under way share the next (ReadOnlyDuplicateRequest)',
  async (t) => {
    const core = servingLeader()
    give(core, read(1))
    receive(core, 'n2', readIndex(2))
    tickAfter(core, 0)
    give(core, read(3))
    receive(core, 'n3', readIndex(2))
    t.same(tickAfter(core, 0), [], 'no round more')
    t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: 2 }))), [
      'may answer read 1 at 1',
      '-> n2 readIndexResponse term 1 read 2 at 1',
    ])
    t.match(sent(tickAfter(core, 0))[0], 'round 3')
    t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: 3 }))), [
      'may answer read 3 at 1',
      '-> n3 readIndexResponse term 1 read 2 at 1',
    ])
  },
)

t.test('H90 B67 reads join a heartbeat while earlier reads are unconfirmed, and need their own round', async (t) => {
  const core = servingLeader()
  propose(core, 'x')
  give(core, read(1))
  tickAfter(core, 0)
  persistAll(core)
  const acknowledge = (round: number) => lines(receive(core, 'n2', accepted({ term: 1, match: 2, round })))
  t.same(acknowledge(1), ['applies 2/1:x'])
  for (const id of [2, 3, 4, 5]) {
    give(core, read(id))
    tickAfter(core, 75)
  }
  t.same(acknowledge(2), ['may answer read 1 at 1'])
  t.same(acknowledge(4), ['may answer read 2 at 2', 'may answer read 3 at 2'])
  t.same(lines(tickAfter(core, 1001)), ['refuses read 4', 'refuses read 5', 'has no leader in term 1'])
})

t.test('B65 a read joins no heartbeat until the leader has committed an entry of its own term', async (t) => {
  const core = startCore()
  becomeLeader(core)
  give(core, read(7))
  t.match(sent(tickAfter(core, 75))[0], 'round 2')
  t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 0, round: 2 }))), [])
})

t.test('thesis §6.4 a follower asks its leader for a read index, and gets the index or a rejection', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  t.same(lines(give(core, read(7))), ['-> n2 readIndex term 1 read 7'])
  t.same(lines(receive(core, 'n2', { kind: 'readIndexResponse', term: asTerm(1), id: 7, index: asIndex(4) })), [
    'may answer read 7 at 4',
  ])
  t.same(lines(receive(core, 'n2', { kind: 'readIndexResponse', term: asTerm(1), id: 8, index: null })), [
    'refuses read 8',
  ])
})

t.test(
  'thesis §6.4 B64 a member without a leader rejects a read at once, and so does one mistaken for the leader',
  async (t) => {
    for (const become of [() => undefined, becomePreCandidate, becomeCandidate]) {
      const core = startCore()
      become(core)
      t.same(lines(give(core, read(7))), ['refuses read 7'])
    }
    const core = startCore()
    becomeFollowerOf(core, 'n2', 1)
    t.same(lines(receive(core, 'n3', readIndex(7))), ['-> n3 readIndexResponse term 1 read 7 refused'])
  },
)

t.test(
  'thesis §6.4 B64 a leader that steps down refuses all its reads, whether or not their round has begun',
  async (t) => {
    const deposed = servingLeader()
    give(deposed, read(1))
    tickAfter(deposed, 0)
    give(deposed, read(2))
    receive(deposed, 'n2', readIndex(3))
    t.same(
      lines(receive(deposed, 'n2', append({ term: 2 }))).filter((line) => line.includes('read')),
      ['refuses read 1', 'refuses read 2'],
    )

    const alone = servingLeader()
    give(alone, read(1))
    t.same(lines(tickAfter(alone, 1001)), ['refuses read 1', 'has no leader in term 1'])
  },
)

t.test('thesis §6.4 B57 a read during a leadership transfer is not stale: it still needs its round', async (t) => {
  const core = servingLeader()
  give(core, { kind: 'transferLeadership', to: null })
  give(core, read(7))
  t.match(sent(tickAfter(core, 0))[0], 'round 2')
  t.same(lines(receive(core, 'n3', accepted({ term: 1, match: 1, round: 2 }))), ['may answer read 7 at 1'])
})

t.test(
  'thesis §6.4 rounds begun by reads are heartbeats too: the next one reveals that a probe was lost',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    receive(core, 'n2', accepted({ term: 1, match: 1 }))
    // The append with the no-op never reached n3.
    give(core, read(1))
    t.same(sent(tickAfter(core, 10))[1], '-> n3 appendEntries term 1 after 0/0 commit 1 round 2')
    receive(core, 'n3', accepted({ term: 1, match: 0, round: 2 }))
    give(core, read(2))
    t.same(sent(tickAfter(core, 10))[1], '-> n3 appendEntries term 1 after 1/1 commit 1 round 3')
    receive(core, 'n3', rejected({ term: 1, at: 1, hint: [0, 0], round: 3 }))
    t.same(sent(tickAfter(core, 0)), ['-> n3 appendEntries term 1 after 0/0 + 1/1 commit 1 round 3'])
  },
)
