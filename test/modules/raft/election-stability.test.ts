// Tests that a leader stays while a majority hears from it, and is replaced otherwise: pre-vote, stickiness and
// check-quorum (thesis §9.6, §4.2.3, §6.2), slow disks, and leaders known to be dead (DESIGN 3).
import t from 'tap'
import { asNodeId } from '../../../src/base/ids.ts'
import {
  accepted,
  append,
  becomeFollowerOf,
  becomeLeader,
  becomePreCandidate,
  entriesFrom,
  give,
  lines,
  persistAll,
  preVote,
  preVoteResponse,
  receive,
  requestVote,
  requestVoteResponse,
  sent,
  startCore,
  tickAfter,
} from '../../support/raft/core.ts'

const n2 = asNodeId('n2')

t.test(
  'thesis §9.6 granting a pre-vote changes nothing: not the term, the vote, the timer or the leader (B07, B46)',
  async (t) => {
    const core = startCore({ term: 1, votedFor: 'n3' })
    core.now = 400
    t.same(sent(receive(core, 'n2', preVote({ term: 2 }))), ['-> n2 preVoteResponse term 2 round 1 granted'])
    t.match(core.state, { currentTerm: 1, votedFor: 'n3', role: { kind: 'follower', electionDeadline: 500 } })
    receive(core, 'n2', preVote({ term: 1 }))
    t.match(core.state, { currentTerm: 1, votedFor: 'n3' }, 'nor does refusing one')
  },
)

t.test(
  'thesis §9.6 a member refuses a pre-vote if it hears a leader, has a better log, or has reached that term',
  async (t) => {
    const hears = startCore()
    becomeFollowerOf(hears, 'n2', 1)
    t.match(sent(receive(hears, 'n3', preVote({ term: 2 })))[0], 'refused')
    hears.now += 500
    t.match(
      sent(receive(hears, 'n3', preVote({ term: 2 })))[0],
      'granted',
      'a leader that was silent for the shortest timeout no longer counts as heard',
    )

    const better = startCore({ term: 1, log: [1] })
    t.match(sent(receive(better, 'n3', preVote({ term: 2 })))[0], 'refused')

    const knows = startCore({ term: 2 })
    t.same(sent(receive(knows, 'n3', preVote({ term: 2 }))), ['-> n3 preVoteResponse term 2 round 1 refused'])
    t.same(
      sent(receive(knows, 'n3', preVote({ term: 1 }))),
      ['-> n3 preVoteResponse term 2 round 1 refused'],
      'B43 the refusal tells the term',
    )

    const leads = startCore()
    becomeLeader(leads)
    t.match(
      sent(receive(leads, 'n3', preVote({ term: 2, last: [9, 9] })))[0],
      'refused',
      'a leader counts as hearing itself',
    )
  },
)

t.test('thesis §9.6 B45 a candidate counts only responses to its newest pre-vote round', async (t) => {
  const core = startCore({ members: 5 })
  becomePreCandidate(core)
  receive(core, 'n2', preVoteResponse({ term: 1, preVoteRound: 1, granted: true }))
  tickAfter(core, 500)
  receive(core, 'n3', preVoteResponse({ term: 1, preVoteRound: 1, granted: true }))
  receive(core, 'n4', preVoteResponse({ term: 1, preVoteRound: 1, granted: true }))
  t.equal(core.state.role.kind, 'preCandidate', 'answers to the first round are forgotten')
  receive(core, 'n3', preVoteResponse({ term: 1, preVoteRound: 2, granted: true }))
  receive(core, 'n4', preVoteResponse({ term: 1, preVoteRound: 2, granted: true }))
  t.equal(core.state.role.kind, 'candidate')
  receive(core, 'n2', preVoteResponse({ term: 1, preVoteRound: 2, granted: true }))
  t.equal(core.state.role.kind, 'candidate', 'answers that arrive after the majority change nothing')
})

t.test('thesis §9.6 B45 a pre-vote for any term but the next does not count', async (t) => {
  const core = startCore({ term: 4 })
  becomePreCandidate(core)
  receive(core, 'n2', preVoteResponse({ term: 9, preVoteRound: 1, granted: true }))
  t.match(core.state, { currentTerm: 4, role: { kind: 'preCandidate' } })
})

t.test('thesis §9.6 B47 a member learns a higher term from a rejected pre-vote', async (t) => {
  const core = startCore({ term: 1 })
  becomePreCandidate(core)
  t.same(lines(receive(core, 'n2', preVoteResponse({ term: 5, preVoteRound: 1, granted: false }))), [
    'asks for write 1: term 5 vote none',
    'has no leader in term 5',
  ])
  t.same(
    sent(tickAfter(core, 500))[0],
    '-> n2 preVote term 6 round 2 last 0/0 (after write 1)',
    'its own timer keeps running',
  )
})

t.test(
  'thesis §4.2.3 a member that hears from a leader ignores a vote request of a later term (DisruptiveFollower)',
  async (t) => {
    const core = startCore()
    becomeFollowerOf(core, 'n2', 1)
    t.same(receive(core, 'n3', requestVote({ term: 7, last: [9, 9] })), [])
    t.equal(core.state.currentTerm, 1)
    t.match(
      sent(receive(core, 'n3', requestVote({ term: 7, last: [9, 9], transfer: true })))[0],
      'granted',
      'a leadership transfer overrides this',
    )
    t.equal(core.state.currentTerm, 7)

    const leads = startCore()
    becomeLeader(leads)
    t.same(receive(leads, 'n3', requestVote({ term: 7, last: [9, 9] })), [])
    t.equal(leads.state.role.kind, 'leader')
  },
)

t.test(
  'thesis §6.2 a leader without responses from a majority for a whole timeout steps down (LeaderStepdownWhenQuorumLost)',
  async (t) => {
    const core = startCore({ members: 5 })
    becomeLeader(core)
    const { currentTerm } = core.state
    receive(core, 'n2', accepted({ term: 1, match: 1 }))
    receive(core, 'n3', accepted({ term: 1, match: 1 }))
    tickAfter(core, 500)
    receive(core, 'n2', accepted({ term: 1, match: 1, round: 2 }))
    tickAfter(core, 500)
    t.equal(core.state.role.kind, 'leader', 'two of five may stay silent for a whole timeout')
    t.same(lines(tickAfter(core, 1)), ['has no leader in term 1'])
    t.equal(core.state.votedFor, 'n1', 'B06 the vote of the term stays')
    t.equal(core.state.currentTerm, currentTerm)
  },
)

t.test(
  'thesis §6.2 a leader with responses from a majority keeps its leadership (LeaderStepdownWhenQuorumActive)',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    for (let round = 1; round <= 60; round++) {
      receive(core, 'n3', accepted({ term: 1, match: 1, round }))
      tickAfter(core, 75)
    }
    t.equal(core.state.role.kind, 'leader')
  },
)

t.test('thesis §6.2 a response counts as contact at the start of its round, however late it arrives', async (t) => {
  const core = startCore()
  becomeLeader(core)
  for (let round = 2; round <= 13; round++) tickAfter(core, 75)
  receive(core, 'n2', accepted({ term: 1, match: 1, round: 2 }))
  t.equal(core.state.role.kind, 'leader', 'round 2 began 75 ms after the term')
  core.now = 1000 + 75 + 1000 + 1
  t.same(lines(give(core, { kind: 'tick' })), ['has no leader in term 1'])
})

t.test(
  'thesis §6.2 B54 duplicate responses, and responses to rounds that never began, do not count as contact',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    for (let time = 0; time <= 1000; time += 50) {
      receive(core, 'n2', accepted({ term: 1, match: 1, round: 1 }))
      receive(core, 'n3', accepted({ term: 1, match: 1, round: 999 }))
      tickAfter(core, 50)
    }
    t.match(core.state.role, { kind: 'follower', leader: null })
  },
)

t.test('DESIGN 3 a node with a write in flight for a second does not campaign', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  receive(core, 'n2', append({ term: 1, round: 2, entries: entriesFrom(1, [1]) }))
  const begun = core.now
  tickAfter(core, 1000)
  t.equal(core.state.role.kind, 'follower')
  persistAll(core)
  tickAfter(core, 500)
  t.equal(core.state.role.kind, 'preCandidate', `when the write completes ${core.now - begun} ms later, it may`)
})

t.test(
  'DESIGN 3 H33 when the leader is gone, a follower asks for pre-votes after 10-50 ms and then every 50-100 ms, up to the normal timeout',
  async (t) => {
    const core = startCore({ random: () => 0.5 })
    becomeFollowerOf(core, 'n2', 1)
    t.same(give(core, { kind: 'peerGone', peer: asNodeId('n3') }), [], 'the member that is gone is not the leader')
    t.same(lines(give(core, { kind: 'peerGone', peer: n2 })), ['has no leader in term 1'])
    t.same(tickAfter(core, 29), [])
    t.match(sent(tickAfter(core, 1))[0], 'round 1')
    const polls = []
    for (let ms = 30; ms < 750; ms++) if (tickAfter(core, 1).length > 0) polls.push(ms + 1)
    t.same(polls, [105, 180, 255, 330, 405, 480, 555, 630, 705], 'every 75 ms with this draw')
    for (let ms = 750; ms < 1400; ms++) if (tickAfter(core, 1).length > 0) polls.push(ms + 1)
    t.same(polls.slice(9), [780], 'then at the pace of the normal timeout')
  },
)

t.test('DESIGN 3 a follower that knows its leader to be gone grants votes at once', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  give(core, { kind: 'peerGone', peer: n2 })
  t.match(sent(receive(core, 'n3', preVote({ term: 2 })))[0], 'granted')
  t.match(sent(receive(core, 'n3', requestVote({ term: 2 })))[0], 'granted')
})

t.test('DESIGN 3 a new heartbeat of the term restores the leader, an old one does not', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  give(core, { kind: 'peerGone', peer: n2 })
  t.same(receive(core, 'n2', append({ term: 1, round: 1 })), [])
  t.match(core.state.role, { leader: null })
  receive(core, 'n2', append({ term: 1, round: 2 }))
  t.match(core.state.role, { leader: 'n2' })
})

t.test(
  "DESIGN 3 a campaign after a leader's death still waits a whole timeout, counted from when its requests are sent",
  async (t) => {
    for (const ownDiskMs of [0, 600]) {
      const core = startCore({ members: 5 })
      becomeFollowerOf(core, 'n2', 1)
      give(core, { kind: 'peerGone', peer: n2 })
      tickAfter(core, 10)
      for (const peer of ['n3', 'n4']) receive(core, peer, preVoteResponse({ term: 2, preVoteRound: 1, granted: true }))
      t.equal(core.state.role.kind, 'candidate')
      for (let ms = 0; ms < ownDiskMs; ms += 50) t.same(tickAfter(core, 50), [], 'its disk is slow')
      persistAll(core)
      for (let ms = 0; ms < 499; ms += 1) if (tickAfter(core, 1).length > 0) t.fail(`it gave up after ${ms} ms`)
      t.match(sent(tickAfter(core, 1))[0], 'round 2', "the voters' disks are too slow")
    }
  },
)

t.test(
  'DESIGN 3 after a refused campaign, pre-votes follow in 50-100 ms if the leader is known to be gone, otherwise after a timeout',
  async (t) => {
    for (const [isGone, pauseMs] of [
      [true, 50],
      [false, 500],
    ] as const) {
      const core = startCore({ members: 5 })
      becomeFollowerOf(core, 'n2', 1)
      if (isGone) give(core, { kind: 'peerGone', peer: n2 })
      tickAfter(core, isGone ? 10 : 500)
      for (const peer of ['n3', 'n4']) receive(core, peer, preVoteResponse({ term: 2, preVoteRound: 1, granted: true }))
      persistAll(core)
      receive(core, 'n3', requestVoteResponse({ term: 2, granted: false }))
      t.same(tickAfter(core, pauseMs - 1), [])
      t.match(sent(tickAfter(core, 1))[0], 'round 2')
    }
  },
)

t.test(
  '§5.1 B06 a leader or candidate that steps down within its term keeps its vote and grants no other',
  async (t) => {
    const core = startCore()
    becomeLeader(core)
    const stepsDown = lines(tickAfter(core, 1001))
    t.same(stepsDown, ['has no leader in term 1'], 'nothing is written: term and vote have not changed')
    t.equal(core.state.votedFor, 'n1')
    t.match(sent(receive(core, 'n2', requestVote({ term: 1, last: [9, 1] }))), [
      '-> n2 requestVoteResponse term 1 refused',
    ])
  },
)
