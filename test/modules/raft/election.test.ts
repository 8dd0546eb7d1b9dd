// Tests pre-votes, campaigns and votes, for candidates and voters (§5.2, §5.4.1). A B number in a title refers to a bug
// of another implementation (see the catalog); a name in parentheses is the matching test in etcd's raft.
import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { asNodeId } from '../../../src/base/ids.ts'
import {
  append,
  becomeCandidate,
  becomeFollowerOf,
  becomeLeader,
  becomePreCandidate,
  entriesFrom,
  give,
  lines,
  persistAll,
  preVoteResponse,
  receive,
  requestVote,
  requestVoteResponse,
  roleOf,
  sent,
  startCore,
  tickAfter,
} from '../../support/raft/core.ts'

const n2 = asNodeId('n2')

t.test(
  '§5.2 a member starts as a follower without a leader, with the term and vote from its disk (StartAsFollower)',
  async (t) => {
    const { state } = startCore({ term: 4, votedFor: 'n3' })
    t.match(state, { currentTerm: 4, votedFor: 'n3', role: { kind: 'follower', leader: null } })
  },
)

t.test(
  '§5.2 a follower that hears nothing for its election timeout asks for pre-votes (FollowerStartElection)',
  async (t) => {
    const core = startCore({ term: 2, log: [1, 2] })
    t.same(tickAfter(core, 499), [], 'not before')
    t.same(lines(tickAfter(core, 1)), [
      '-> n2 preVote term 3 round 1 last 2/2',
      '-> n3 preVote term 3 round 1 last 2/2',
      'asks for pre-votes in term 2',
    ])
    t.equal(core.state.currentTerm, 2, 'asking for pre-votes does not change the term')
  },
)

t.test(
  '§5.2 the election timeout is drawn anew each time, between its limits (FollowerElectionTimeoutRandomized)',
  async (t) => {
    const draws = [0.25, 0.75, 0]
    const core = startCore({ random: () => draws.shift() ?? 0.5 })
    t.equal(roleOf(core, 'follower').electionDeadline, 625)
    tickAfter(core, 625)
    t.equal(
      roleOf(core, 'preCandidate').electionDeadline,
      625 + 875,
      'unanswered pre-votes are repeated after a newly drawn timeout',
    )
    tickAfter(core, 875)
    t.equal(roleOf(core, 'preCandidate').electionDeadline, 1500 + 500)
    t.equal(core.state.preVoteRound, 2)
  },
)

t.test(
  '§5.2 drawn timeouts are rarely close together, so elections rarely split (FollowersElectionTimeoutNonconflict)',
  async (t) => {
    let seed = 1
    const random = () => (seed = (seed * 48271) % 2147483647) / 2147483647
    let conflicts = 0
    for (let trial = 0; trial < 1000; trial++) {
      const deadlines = [1, 2, 3, 4, 5]
        .map(() => roleOf(startCore({ random }), 'follower').electionDeadline)
        .sort((a, b) => a - b)
      // The first candidate needs a few milliseconds until the others hear it.
      if ((deadlines[1] ?? 0) - (deadlines[0] ?? 0) < 10) conflicts++
    }
    t.ok(conflicts < 150, `${conflicts} of 1000 elections began with two requests for pre-votes within 10 ms`)
  },
)

t.test(
  '§5.2 a member with a majority of pre-votes campaigns: it enters the next term, votes for itself and asks all others',
  async (t) => {
    const core = startCore({ term: 2, log: [2] })
    becomePreCandidate(core)
    t.same(lines(receive(core, 'n3', preVoteResponse({ term: 3, preVoteRound: 1, granted: true }))), [
      'asks for write 1: term 3 vote n1',
      '-> n2 requestVote term 3 last 1/2 (after write 1)',
      '-> n3 requestVote term 3 last 1/2 (after write 1)',
      'campaigns in term 3',
    ])
  },
)

t.test(
  '§5.2 B01 a candidate counts its own vote only when that is on disk (CandidateSelfVoteAfterLostElection)',
  async (t) => {
    const core = startCore()
    becomeCandidate(core)
    receive(core, 'n2', requestVoteResponse({ term: 1, granted: true }))
    t.equal(core.state.role.kind, 'candidate', 'a single vote of another member is no majority of three')
    persistAll(core)
    t.equal(core.state.role.kind, 'leader')

    const loser = startCore()
    becomeCandidate(loser)
    receive(loser, 'n3', append({ term: 1 }))
    persistAll(loser)
    t.match(
      loser.state.role,
      { kind: 'follower', leader: 'n3' },
      'a vote that is stored after the election was lost counts for nothing',
    )
  },
)

t.test('§5.2 a single member elects itself as soon as its vote is on disk', async (t) => {
  const core = startCore({ members: 1 })
  t.same(lines(tickAfter(core, 500)), ['asks for write 1: term 1 vote n1', 'campaigns in term 1'])
  t.same(lines(persistAll(core)), ['asks for write 2: entries 1/1', 'leads term 1'])
  t.same(lines(persistAll(core)), ['applies 1/1'])
})

t.test(
  '§5.2 B18 a candidate wins with a majority of all members, and no sooner (LeaderElectionInOneRoundRPC)',
  async (t) => {
    for (let members = 1; members <= 9; members++) {
      const core = startCore({ members })
      becomeCandidate(core)
      persistAll(core)
      let votes = 1
      for (let peer = 2; peer <= members && core.state.role.kind === 'candidate'; peer++) {
        receive(core, `n${peer}`, requestVoteResponse({ term: 1, granted: true }))
        votes++
      }
      t.equal(core.state.role.kind, 'leader')
      t.equal(votes, Math.floor(members / 2) + 1, `of ${members}`)
    }
  },
)

t.test('§5.2 B21 a vote that arrives twice counts once', async (t) => {
  const core = startCore({ members: 5 })
  becomeCandidate(core)
  persistAll(core)
  for (let copy = 0; copy < 3; copy++) receive(core, 'n2', requestVoteResponse({ term: 1, granted: true }))
  t.equal(core.state.role.kind, 'candidate')
  receive(core, 'n4', requestVoteResponse({ term: 1, granted: true }))
  t.equal(core.state.role.kind, 'leader')
})

t.test('§5.2 a rejection does not count as a vote', async (t) => {
  const core = startCore()
  becomeCandidate(core)
  persistAll(core)
  receive(core, 'n2', requestVoteResponse({ term: 1, granted: false }))
  receive(core, 'n3', requestVoteResponse({ term: 1, granted: false }))
  t.equal(core.state.role.kind, 'candidate')
})

t.test(
  '§5.2 a candidate without a majority asks for pre-votes again after a timeout (CandidateStartNewElection)',
  async (t) => {
    const core = startCore()
    becomeCandidate(core)
    persistAll(core)
    t.same(lines(tickAfter(core, 500)), [
      '-> n2 preVote term 2 round 2 last 0/0',
      '-> n3 preVote term 2 round 2 last 0/0',
      'asks for pre-votes in term 1',
    ])
  },
)

t.test('§5.2 a candidate follows the leader of its term (CandidateFallback)', async (t) => {
  for (const become of [becomeCandidate, becomePreCandidate]) {
    const core = startCore()
    become(core)
    const { currentTerm } = core.state
    receive(core, 'n2', append({ term: 1 }))
    t.match(core.state, { currentTerm: 1, role: { kind: 'follower', leader: 'n2' } }, `from term ${currentTerm}`)
  }
})

t.test(
  '§5.2 a member votes once per term, for the first that asks, and repeats that vote if asked again (FollowerVote)',
  async (t) => {
    for (const [votedFor, from, granted] of [
      [undefined, 'n2', true],
      [undefined, 'n3', true],
      ['n2', 'n2', true],
      ['n2', 'n3', false],
      ['n3', 'n2', false],
    ] as const) {
      const core = startCore({ term: 1, ...(votedFor === undefined ? {} : { votedFor }) })
      const answer = sent(receive(core, from, requestVote({ term: 1 })))
      t.match(answer[0], granted ? 'granted' : 'refused', `voted for ${votedFor ?? 'none'} before, asked by ${from}`)
    }
  },
)

t.test('§5.2 a vote response is sent only after its vote and term are on disk', async (t) => {
  const core = startCore({ log: [1], term: 1 })
  t.same(lines(receive(core, 'n2', requestVote({ term: 3, last: [1, 1] }))), [
    'asks for write 1: term 3 vote none',
    'asks for write 2: term 3 vote n2',
    '-> n2 requestVoteResponse term 3 granted (after write 2)',
    'has no leader in term 3',
  ])
  t.same(lines(receive(core, 'n3', requestVote({ term: 4, last: [0, 0] }))), [
    'asks for write 3: term 4 vote none',
    '-> n3 requestVoteResponse term 4 refused (after write 3)',
    'has no leader in term 4',
  ])
})

t.test('§5.2 a member that grants a vote restarts its election timeout; one that refuses does not', async (t) => {
  const core = startCore({ log: [1], term: 1 })
  core.now = 400
  receive(core, 'n2', requestVote({ term: 2, last: [0, 0] }))
  t.equal(roleOf(core, 'follower').electionDeadline, 500)
  receive(core, 'n3', requestVote({ term: 2, last: [1, 1] }))
  t.equal(roleOf(core, 'follower').electionDeadline, 900)
})

t.test('§5.2 a member that asks for pre-votes has not voted yet, so it grants a vote', async (t) => {
  const core = startCore({ term: 1 })
  becomePreCandidate(core)
  t.match(sent(receive(core, 'n2', requestVote({ term: 1 })))[0], 'granted')
  t.match(core.state.role, { kind: 'follower', electionDeadline: 1500 }, 'and waits for the candidate')
})

t.test('§5.2 B08 leaders and candidates refuse every vote request of their own term', async (t) => {
  for (const become of [becomeLeader, becomeCandidate]) {
    const core = startCore()
    become(core)
    t.match(sent(receive(core, 'n3', requestVote({ term: 1, last: [9, 1] })))[0], 'requestVoteResponse term 1 refused')
    t.equal(core.state.votedFor, 'n1')
  }
})

t.test('§5.2 a member that knows the leader of its term grants no vote in that term', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 1)
  t.match(sent(receive(core, 'n3', requestVote({ term: 1, last: [9, 1] })))[0], 'refused')
  give(core, { kind: 'peerGone', peer: n2 })
  t.match(
    sent(receive(core, 'n3', requestVote({ term: 1, last: [9, 1] })))[0],
    'refused',
    'not even when that leader is gone',
  )
})

t.test("§5.4.1 a candidate gets a vote only if its log is at least as up to date as the voter's (Voter)", async (t) => {
  for (const [own, last, granted] of [
    [[1], [1, 1], true],
    [[1], [2, 1], true],
    [[1, 1], [1, 1], false],
    [[1], [1, 2], true],
    [[1], [2, 2], true],
    [[1, 1], [1, 2], true],
    [[2], [1, 1], false],
    [[2], [2, 1], false],
    [[1, 2], [1, 1], false],
  ] as const) {
    const core = startCore({ term: 2, log: own })
    t.match(
      sent(receive(core, 'n2', requestVote({ term: 3, last })))[0],
      granted ? 'granted' : 'refused',
      `log of terms ${own.join()}, asked by a candidate whose last entry is ${last.join('/')}`,
    )
  }
})

t.test(
  '§5.4.1 B42 the later last term is more up to date; only if the terms are equal does the longer log win',
  async (t) => {
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 4 }), { maxLength: 6 }),
        fc.nat(8),
        fc.nat(5),
        (terms, index, term) => {
          const log = terms.sort((a, b) => a - b)
          const core = startCore({ term: 9, log })
          const answer = sent(receive(core, 'n2', requestVote({ term: 10, last: [index, term] })))[0] ?? ''
          const ours = log.at(-1) ?? 0
          const expected = term > ours || (term === ours && index >= log.length)
          if (answer.includes('granted') !== expected)
            throw new Error(`${log.join()} asked by ${index}/${term}: ${answer}`)
        },
      ),
    )
    t.pass()
  },
)

t.test(
  '§5.4.1 a vote request names the last entry of the log, whether or not it is on disk (VoteRequest)',
  async (t) => {
    const core = startCore()
    becomeFollowerOf(core, 'n2', 1)
    receive(core, 'n2', append({ term: 1, entries: entriesFrom(1, [1, 1]) }))
    t.same(sent(tickAfter(core, 500))[0], '-> n2 preVote term 2 round 1 last 2/1')
    // B10: the request waits for the write of the candidate's own vote, which completes after that of the entries.
    t.same(lines(receive(core, 'n3', preVoteResponse({ term: 2, preVoteRound: 1, granted: true }))).slice(0, 2), [
      'asks for write 3: term 2 vote n1',
      '-> n2 requestVote term 2 last 2/1 (after write 3)',
    ])
  },
)
