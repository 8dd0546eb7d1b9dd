// Tests disk replacement (DESIGN 6, H28): which disk is a voter, how a replacement is proposed, and when the new disk
// may vote. The core under test is n1; the disks of its peers are `n2.1` and so on.
import t from 'tap'
import { asClusterTime, asDiskId, asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import { currentDisk, isVoter } from '../../../src/raft/voter-disks.ts'
import {
  accepted,
  append,
  becomeCandidate,
  becomeFollowerOf,
  becomeLeader,
  becomePreCandidate,
  entriesFrom,
  give,
  lines,
  persistAll,
  preVote,
  preVoteResponse,
  propose,
  receive,
  receiveSnapshot,
  requestVote,
  requestVoteResponse,
  roleOf,
  sent,
  startCore,
  tickAfter,
} from '../../support/raft/core.ts'
import type { Core, Start } from '../../support/raft/core.ts'

function replace(core: Core, member: string, disk: string): string[] {
  const diskId = asDiskId(disk)
  return lines(give(core, { kind: 'replaceMember', member: asNodeId(member), diskId }))
}

/** The entry that replaces a member's disk. */
function replacement(index: number, term: number, member: string, disk: string): Entry {
  const note = { kind: 'memberReplaced' as const, member: asNodeId(member), diskId: asDiskId(disk) }
  return { index: asIndex(index), term: asTerm(term), time: asClusterTime(0), payload: new Uint8Array(0), note }
}

/** A leader of term 1 whose no-op is committed, with the help of n2. */
function leader(start: Start = {}): Core {
  const core = startCore(start)
  becomeLeader(core)
  for (const peer of core.state.members.slice(1, -1)) receive(core, peer, accepted({ term: 1, match: 1 }))
  tickAfter(core, 0)
  return core
}

// ---- proposing

t.test(
  'DESIGN 6 H28 a replacement is a log entry; once it is appended, acknowledgments of the old disk no longer count',
  async (t) => {
    const core = leader()
    receive(core, 'n3', accepted({ term: 1, match: 1 }))
    t.same(replace(core, 'n3', 'n3.2'), ['asks for write 3: entries 2/1:n3 is n3.2'])
    t.equal(currentDisk(core.state, asNodeId('n3')), 'n3.2', 'committed or not')
    t.match(roleOf(core, 'leader').progress.get(asNodeId('n3')), {
      mode: 'probe',
      matchIndex: 0,
      voterMatchIndex: 0,
      contactAt: -Infinity,
    })
    persistAll(core)
    tickAfter(core, 0)
    receive(core, 'n3', accepted({ term: 1, match: 2 }))
    t.equal(core.state.commitIndex, 1, 'the old disk is no voter any more')
    receive(core, 'n3', accepted({ term: 1, match: 2 }), null)
    t.equal(core.state.commitIndex, 1, 'nor the new one')
    receive(core, 'n2', accepted({ term: 1, match: 2 }))
    t.equal(core.state.commitIndex, 2, 'but a majority of all members without the replaced one does')
    propose(core, 'x')
    receive(core, 'n3', accepted({ term: 1, match: 3 }), 'n3.2')
    t.equal(core.state.commitIndex, 2, "the leader's own disk does not have x yet")
    persistAll(core)
    t.equal(core.state.commitIndex, 3, 'from then on the new disk is a voter, if it says so')
  },
)

t.test('H28 the quorum size still includes the member being replaced: three of five', async (t) => {
  const core = leader({ members: 5 })
  persistAll(core)
  replace(core, 'n5', 'n5.2')
  persistAll(core)
  receive(core, 'n5', accepted({ term: 1, match: 2 }), null)
  receive(core, 'n2', accepted({ term: 1, match: 2 }))
  t.equal(core.state.commitIndex, 1)
  receive(core, 'n3', accepted({ term: 1, match: 2 }))
  t.equal(core.state.commitIndex, 2)
})

t.test(
  "B93 B94 a replacement is rejected before the leader's first commit, during another one, and if it changes nothing",
  async (t) => {
    const follower = startCore()
    t.same(replace(follower, 'n3', 'n3.2'), ['does not replace n3: notLeader'])

    const fresh = startCore()
    becomeLeader(fresh)
    t.same(replace(fresh, 'n3', 'n3.2'), ['does not replace n3: takingOver'])

    const core = leader()
    t.same(replace(core, 'n1', 'n1.2'), ['does not replace n1: unknownMember'], 'no member replaces itself')
    t.same(replace(core, 'n9', 'n9.2'), ['does not replace n9: unknownMember'])
    t.same(replace(core, 'n3', 'n3.1'), ['does not replace n3: alreadyCurrent'])
    replace(core, 'n3', 'n3.2')
    t.same(replace(core, 'n2', 'n2.2'), ['does not replace n2: underWay'])
    t.same(
      replace(core, 'n3', 'n3.2'),
      ['does not replace n3: alreadyCurrent'],
      'a repeated request for the same disk waits like the first',
    )
    receive(core, 'n2', accepted({ term: 1, match: 2 }))
    persistAll(core)
    t.same(replace(core, 'n3', 'n3.2'), ['does not replace n3: alreadyCurrent'], 'it is done')
    give(core, { kind: 'transferLeadership', to: asNodeId('n2') })
    t.same(replace(core, 'n3', 'n3.3'), ['does not replace n3: transferring'])
  },
)

// ---- votes and acknowledgements

t.test('H28 votes and pre-votes are accepted only from the current disk of a member', async (t) => {
  const preVoteRound = startCore()
  becomePreCandidate(preVoteRound)
  for (const voter of ['n2.2', null]) {
    receive(preVoteRound, 'n2', preVoteResponse({ term: 1, preVoteRound: 1, granted: true }), voter)
    t.equal(preVoteRound.state.role.kind, 'preCandidate', `as ${voter}`)
  }
  receive(preVoteRound, 'n2', preVoteResponse({ term: 1, preVoteRound: 1, granted: true }))
  t.equal(preVoteRound.state.role.kind, 'candidate')

  const core = startCore({ currentDisk: { n2: 'n2.2' } })
  becomePreCandidate(core)
  receive(core, 'n3', preVoteResponse({ term: 1, preVoteRound: 1, granted: true }))
  persistAll(core)
  const { electionDeadline } = roleOf(core, 'candidate')
  for (const voter of ['n2.1', null]) {
    receive(core, 'n2', requestVoteResponse({ term: 1, granted: true }), voter)
    receive(core, 'n2', requestVoteResponse({ term: 1, granted: false }), voter)
    t.equal(roleOf(core, 'candidate').electionDeadline, electionDeadline, `not even a refusal as ${voter}`)
  }
  receive(core, 'n2', requestVoteResponse({ term: 1, granted: true }), 'n2.2')
  t.equal(core.state.role.kind, 'leader')
})

t.test('H28 responses from a disk that is not a voter count for neither check-quorum nor reads', async (t) => {
  const core = leader()
  give(core, { kind: 'read', id: 7 })
  tickAfter(core, 0)
  const { current } = roleOf(core, 'leader').rounds
  for (const voter of ['n2.2', null]) {
    t.same(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: current }), voter)), [])
  }
  t.match(lines(receive(core, 'n2', accepted({ term: 1, match: 1, round: current }))), ['may answer read 7 at 1'])
  for (let ms = 0; ms < 1100; ms += 50) {
    receive(core, 'n2', accepted({ term: 1, match: 1, round: roleOf(core, 'leader').rounds.current }), null)
    tickAfter(core, 50)
    if (core.state.role.kind !== 'leader') break
  }
  t.equal(core.state.role.kind, 'follower')
})

t.test('H28 leadership is never transferred to a member whose disk is not a voter', async (t) => {
  const core = leader()
  receive(core, 'n3', accepted({ term: 1, match: 1 }), null)
  give(core, { kind: 'transferLeadership', to: asNodeId('n3') })
  t.same(lines(tickAfter(core, 0)), [])
  t.match(roleOf(core, 'leader').transfer, { isTimeoutNowSent: false })
})

t.test(
  'H28 a member acts on a replacement as soon as it is in its log, and undoes it if the entry is replaced',
  async (t) => {
    const core = startCore({ term: 1, log: [1] })
    becomeFollowerOf(core, 'n2', 2)
    receive(core, 'n2', append({ term: 2, after: [1, 1], entries: [replacement(2, 2, 'n3', 'n3.2')] }))
    t.equal(currentDisk(core.state, asNodeId('n3')), 'n3.2')
    receive(core, 'n2', append({ term: 3, after: [1, 1], entries: entriesFrom(2, [3]) }))
    t.equal(currentDisk(core.state, asNodeId('n3')), 'n3.1')
  },
)

t.test(
  'B94 replacements that a trim or a snapshot removed from the log are kept with the start of the log',
  async (t) => {
    const core = startCore({ term: 1, log: [1] })
    becomeFollowerOf(core, 'n2', 2)
    const entries = [replacement(2, 2, 'n3', 'n3.2'), replacement(3, 2, 'n3', 'n3.3')]
    receive(core, 'n2', append({ term: 2, after: [1, 1], entries, commit: 3 }))
    persistAll(core)
    const [load] = [...core.state.loads.keys()]
    give(core, { kind: 'entriesLoaded', load: load ?? 0, entries: entriesFrom(1, [1]) })
    give(core, { kind: 'trimLog', upTo: asIndex(2) })
    t.equal(currentDisk(core.state, asNodeId('n3')), 'n3.3')
    t.equal(core.state.startConfiguration[2]?.diskId, 'n3.2')
    receiveSnapshot(core, [9, 2], { currentDisk: { n3: 'n3.4' } })
    t.equal(currentDisk(core.state, asNodeId('n3')), 'n3.4')
  },
)

t.test('B94 a new leader adopts a replacement that is not committed yet', async (t) => {
  const core = startCore({ term: 1, log: [1] })
  becomeFollowerOf(core, 'n2', 2)
  receive(core, 'n2', append({ term: 2, after: [1, 1], entries: [replacement(2, 2, 'n3', 'n3.2')] }))
  persistAll(core)
  becomeLeader(core)
  receive(core, 'n3', accepted({ term: 3, match: 3 }))
  t.equal(core.state.commitIndex, 0)
  receive(core, 'n2', accepted({ term: 3, match: 3 }))
  t.equal(core.state.commitIndex, 3)
})

// ---- the new disk

t.test('H28 an unconfirmed disk neither votes nor campaigns, and sends no voter proof', async (t) => {
  const core = startCore({ disk: 'n1.2', voterSince: null })
  t.same(lines(tickAfter(core, 1000)), [])
  t.match(lines(receive(core, 'n2', preVote({ term: 1 }))), ['-> n2 preVoteResponse term 0 round 1 refused'])
  t.match(sent(receive(core, 'n2', requestVote({ term: 1 }))), [/requestVoteResponse term 1 refused/])
  t.equal(core.state.votedFor, null)
  becomeFollowerOf(core, 'n2', 2)
  const answer = receive(core, 'n2', append({ term: 2, round: 2 }))
  t.match(answer, [{ kind: 'send', voter: null, message: { kind: 'appendAccepted' } }])
  receive(core, 'n2', { kind: 'timeoutNow', term: asTerm(2), lastLogIndex: asIndex(0) })
  t.equal(core.state.role.kind, 'follower')
})

t.test(
  'H28 a new disk is a voter when it has the entry that names it, knows it to be committed, and has stored that fact',
  async (t) => {
    const core = startCore({ disk: 'n1.2', voterSince: null })
    becomeFollowerOf(core, 'n2', 2)
    const note = replacement(1, 2, 'n1', 'n1.2')
    const more = entriesFrom(2, [2])
    const first = receive(core, 'n2', append({ term: 2, round: 2, entries: [note] }))
    t.notMatch(lines(first).join(), /stores/, 'not committed')
    const second = receive(core, 'n2', append({ term: 2, round: 3, after: [1, 2], entries: more, commit: 1 }))
    t.notOk(lines(second).includes('stores that n1.2 is a voter since entry 1'), 'not durable')
    t.ok(lines(persistAll(core)).includes('stores that n1.2 is a voter since entry 1'))
    t.notOk(isVoter(core.state), 'not stored')
    t.notOk(lines(tickAfter(core, 0)).includes('stores that n1.2 is a voter since entry 1'), 'once')
    give(core, { kind: 'voterSinceStored' })
    t.ok(isVoter(core.state))
    t.match(receive(core, 'n2', append({ term: 2, round: 4, after: [2, 2] })), [{ voter: { disk: 'n1.2', since: 1 } }])
    t.match(sent(receive(core, 'n3', requestVote({ term: 3, last: [2, 2], transfer: true }))), [/granted/])
  },
)

t.test('H28 an installed snapshot can also confirm a disk as a voter', async (t) => {
  const core = startCore({ disk: 'n1.2', voterSince: null })
  becomeFollowerOf(core, 'n2', 2)
  const installed = lines(receiveSnapshot(core, [9, 2], { currentDisk: { n1: 'n1.2' } }))
  t.same(installed, ['installs a snapshot of 9/2, write 2'])
  t.same(lines(persistAll(core)), ['stores that n1.2 is a voter since entry 9'])
})

t.test(
  'H28 a member that lost its state machine cannot confirm its disk as a voter, because it lacks the configuration',
  async (t) => {
    const core = startCore({
      disk: 'n1.2',
      voterSince: null,
      start: [9, 2],
      term: 2,
      hasState: false,
      currentDisk: { n1: 'n1.2' },
    })
    t.same(lines(tickAfter(core, 0)), [])
    becomeFollowerOf(core, 'n2', 2)
    const installed = lines(receiveSnapshot(core, [9, 2], { currentDisk: { n1: 'n1.2' } }))
    t.ok(installed.includes('stores that n1.2 is a voter since entry 9'))
  },
)

t.test('H28 a disk is no voter any more when it learns that it was replaced', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 2)
  t.ok(isVoter(core.state))
  receive(core, 'n2', append({ term: 2, round: 2, entries: [replacement(1, 2, 'n1', 'n1.2')] }))
  t.notOk(isVoter(core.state))
  t.match(persistAll(core), [{ voter: null }])
  t.same(lines(tickAfter(core, 1000)), [])
  t.match(sent(receive(core, 'n2', requestVote({ term: 3, last: [1, 2], transfer: true }))), [/refused/])
})

t.test('H28 a reinstated disk is a voter only since the entry that reinstates it', async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 2)
  const lost = replacement(1, 2, 'n1', 'n1.2')
  const again = replacement(2, 2, 'n1', 'n1.1')
  receive(core, 'n2', append({ term: 2, round: 2, entries: [lost, again], commit: 1 }))
  t.notOk(isVoter(core.state), 'otherwise its own acknowledgement could commit the very entry that names it')
  t.match(persistAll(core), [{ voter: null, message: { matchIndex: 2 } }])
  t.match(sent(receive(core, 'n3', requestVote({ term: 3, last: [2, 2], transfer: true }))), [/refused/])
  becomeFollowerOf(core, 'n2', 4)
  const known = receive(core, 'n2', append({ term: 4, round: 2, after: [2, 2], commit: 2 }))
  t.ok(lines(known).includes('stores that n1.1 is a voter since entry 2'))
  give(core, { kind: 'voterSinceStored' })
  t.ok(isVoter(core.state))
})

t.test('H28 a disk that is reinstated by a later entry stores its voterSince again', async (t) => {
  const core = startCore({ disk: 'n1.2', voterSince: null })
  becomeFollowerOf(core, 'n2', 2)
  receive(core, 'n2', append({ term: 2, round: 2, entries: [replacement(1, 2, 'n1', 'n1.2')], commit: 1 }))
  t.ok(lines(persistAll(core)).includes('stores that n1.2 is a voter since entry 1'))
  const more = [replacement(2, 2, 'n1', 'n1.1'), replacement(3, 2, 'n1', 'n1.2')]
  receive(core, 'n2', append({ term: 2, round: 3, after: [1, 2], entries: more, commit: 3 }))
  t.notOk(
    lines(persistAll(core)).some((line) => line.startsWith('stores')),
    'the first fact is still being stored',
  )
  t.ok(lines(give(core, { kind: 'voterSinceStored' })).includes('stores that n1.2 is a voter since entry 3'))
  t.notOk(isVoter(core.state))
  give(core, { kind: 'voterSinceStored' })
  t.ok(isVoter(core.state))
})

t.test(
  'H28 a member whose log has a reinstatement ignores votes that the disk sent with an older voter proof',
  async (t) => {
    const core = startCore({ term: 1, log: [1] })
    becomeFollowerOf(core, 'n2', 2)
    const entries = [replacement(2, 2, 'n3', 'n3.2'), replacement(3, 2, 'n3', 'n3.1')]
    receive(core, 'n2', append({ term: 2, round: 2, after: [1, 1], entries }))
    persistAll(core)
    becomePreCandidate(core)
    receive(core, 'n3', preVoteResponse({ term: 3, preVoteRound: 1, granted: true }), 'n3.1', asIndex(2))
    t.equal(core.state.role.kind, 'preCandidate', 'it may know of neither entry, and then the others accept n3.2')
    receive(core, 'n3', preVoteResponse({ term: 3, preVoteRound: 1, granted: true }), 'n3.1', asIndex(3))
    t.equal(core.state.role.kind, 'candidate')
  },
)

t.test("H28 after a snapshot install, the voter proof carries the snapshot's index", async (t) => {
  const core = startCore()
  becomeFollowerOf(core, 'n2', 2)
  receiveSnapshot(core, [9, 2])
  persistAll(core)
  t.match(receive(core, 'n2', append({ term: 2, round: 4, after: [9, 2] })), [{ voter: { disk: 'n1.1', since: 9 } }])
})

// ---- requests

t.test(
  'H28 a candidate without a voter proof gets no vote; one with a proof may, even if our log lacks its disk',
  async (t) => {
    const core = startCore()
    t.match(sent(receive(core, 'n2', preVote({ term: 1 }), null)), [/refused/])
    t.same(sent(receive(core, 'n2', requestVote({ term: 1 }), null)), [])
    t.equal(core.state.currentTerm, 0, 'nor is it followed into its term')
    // The entry that names the candidate's disk may have reached a majority that excludes us.
    t.match(sent(receive(core, 'n2', preVote({ term: 1 }), 'n2.2')), [/granted/])
    t.match(sent(receive(core, 'n2', requestVote({ term: 1 }), 'n2.2')), [/granted/])
  },
)

t.test(
  'H28 (a) a wiped voter does not help to elect a member that lacks what the voter once acknowledged',
  async (t) => {
    // n1 plays member B of history H28: it lacks an entry that A and the old disk of W had committed.
    const core = startCore({ term: 1, log: [1] })
    becomePreCandidate(core)
    receive(core, 'n3', preVoteResponse({ term: 2, preVoteRound: 1, granted: true }), null)
    receive(core, 'n3', preVoteResponse({ term: 2, preVoteRound: 1, granted: true }), 'n3.2')
    t.equal(core.state.role.kind, 'preCandidate')
  },
)

t.test('H28 (c) a member that has the replacement in its log ignores a vote from the old disk', async (t) => {
  const core = startCore({ members: 5, term: 8, log: [8] })
  becomeFollowerOf(core, 'n2', 8)
  receive(core, 'n2', append({ term: 8, round: 2, after: [1, 8], entries: [replacement(2, 8, 'n5', 'n5.2')] }))
  persistAll(core)
  becomeCandidate(core)
  persistAll(core)
  receive(core, 'n5', requestVoteResponse({ term: 9, granted: true }), 'n5.1')
  receive(core, 'n2', requestVoteResponse({ term: 9, granted: true }))
  t.equal(core.state.role.kind, 'candidate')
  receive(core, 'n5', requestVoteResponse({ term: 9, granted: true }), 'n5.2')
  t.equal(core.state.role.kind, 'leader')
})
