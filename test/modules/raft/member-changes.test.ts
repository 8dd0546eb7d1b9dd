import t from 'tap'
import { asDiskId, asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import type { Configuration } from '../../../src/raft/entry.ts'
import type { MemberChange } from '../../../src/raft/input.ts'
import {
  accepted,
  append,
  becomeLeader,
  entriesFrom,
  give,
  lines,
  persistAll,
  preVoteResponse,
  propose,
  receive,
  receiveSnapshot,
  requestVote,
  sent,
  startCore,
  tickAfter,
} from '../../support/raft/core.ts'
import type { Core } from '../../support/raft/core.ts'
import { bootstrappedWith } from '../../support/raft/bootstrap.ts'

function change(core: Core, kind: MemberChange['kind'], member: string, disk = `${member}.1`): string[] {
  const asked = { kind, member: asNodeId(member), diskId: asDiskId(disk), address: 'new:1' }
  const addresses = new Map(core.state.members.map((id) => [id, `${id}:1`]))
  return lines(give(core, { kind: 'changeMembers', change: asked, addresses }))
}

const refusal = (reason: string): string[] => [`changes no member: ${reason}`]

/** The leader's disk and these members store the whole log, and the members acknowledge the newest round. */
function storedBy(core: Core, ...members: readonly string[]): string[] {
  persistAll(core)
  const { role, currentTerm: term, log } = core.state
  const round = role.kind === 'leader' ? role.rounds.current : 0
  return members.flatMap((member) => lines(receive(core, member, accepted({ term, match: log.lastIndex, round }))))
}

function leader(members = 3): Core {
  const core = startCore({ members })
  becomeLeader(core)
  storedBy(core, ...core.state.members.slice(1))
  return core
}

/** A leader whose committed entry 2 added n4 as a learner. */
function withLearner(): Core {
  const core = leader()
  change(core, 'add', 'n4')
  storedBy(core, 'n2', 'n4')
  return core
}

function membersOf(voters: readonly string[], learners: readonly string[] = []): Configuration {
  return bootstrappedWith([...voters, ...learners].map(asNodeId)).map((member) => ({
    ...member,
    isLearner: learners.includes(member.id),
  }))
}

/** A follower of n2 whose first entry is an uncommitted change to this configuration. */
function follower(kind: MemberChange['kind'], member: string, configuration: Configuration): Core {
  const core = startCore()
  const note = { kind: 'membersChanged', change: kind, member: asNodeId(member), configuration } as const
  receive(core, 'n2', append({ term: 1, entries: entriesFrom(1, [1]).map((entry) => ({ ...entry, note })) }))
  persistAll(core)
  return core
}

t.test('thesis §4.1 the first change puts all addresses into the log, and only a move changes one', async (t) => {
  const core = withLearner()
  change(core, 'move', 'n2')
  t.same(
    core.state.configuration.map(({ address }) => address),
    ['n1:1', 'new:1', 'n3:1', 'new:1'],
  )
  t.same(core.state.voters, ['n1', 'n2', 'n3'])
})

t.test('B93 no member is changed before the leader has committed an entry of its term', async (t) => {
  const core = startCore()
  t.same(change(core, 'remove', 'n3'), refusal('notLeader'))
  becomeLeader(core)
  t.same(change(core, 'remove', 'n3'), refusal('takingOver'))
  storedBy(core, 'n2')
  t.match(change(core, 'remove', 'n3'), [/remove n3/])
})

t.test('B94 there is one change at a time, be it of a member or of a disk', async (t) => {
  const core = leader(5)
  const replace = () => lines(give(core, { kind: 'replaceMember', member: asNodeId('n4'), diskId: asDiskId('n4.2') }))
  change(core, 'remove', 'n5')
  t.same(change(core, 'remove', 'n3'), refusal('underWay'))
  t.same(replace(), ['does not replace n4: underWay'])
  storedBy(core, 'n2', 'n3')
  t.match(replace(), [/n4 is n4.2/])
  t.same(change(core, 'remove', 'n3'), refusal('underWay'))
})

t.test('an invalid membership change is rejected', async (t) => {
  t.same(change(leader(), 'add', 'n2'), refusal('alreadyMember'))
  t.same(change(leader(), 'remove', 'n9'), refusal('unknownMember'))
  t.same(change(leader(), 'remove', 'n2', 'n2.0'), refusal('unknownMember'), 'an earlier member of that name')
  t.same(change(leader(1), 'remove', 'n1'), refusal('lastVoter'))
  t.same(change(leader(9), 'add', 'n10'), refusal('tooMany'))
})

t.test('B96 a learner is promoted once, and not before its disk may vote', async (t) => {
  const core = leader()
  change(core, 'add', 'n4')
  storedBy(core, 'n2')
  receive(core, 'n4', accepted({ term: 1, match: 2 }), null)
  t.same(change(core, 'promote', 'n4'), refusal('notCaughtUp'))
  storedBy(core, 'n4')
  t.match(change(core, 'promote', 'n4'), [/promote n4/])
  storedBy(core, 'n2', 'n4')
  t.same(change(core, 'promote', 'n4'), refusal('alreadyMember'))
})

t.test('B17 B75 learners do not count for commits, reads or check-quorum', async (t) => {
  const core = withLearner()
  change(core, 'add', 'n5')
  storedBy(core, 'n2')
  propose(core, 'x')
  give(core, { kind: 'read', id: 1 })
  tickAfter(core, 600)
  t.same(storedBy(core, 'n4', 'n5'), [])
  t.equal(core.state.commitIndex, 3)
  tickAfter(core, 600)
  t.equal(core.state.role.kind, 'follower')
})

t.test('B17 a candidate neither asks a learner nor counts it', async (t) => {
  const core = follower('add', 'n4', membersOf(['n1', 'n2', 'n3'], ['n4']))
  t.same(
    sent(tickAfter(core, 1000)).map((line) => line.slice(3, 5)),
    ['n2', 'n3'],
  )
  const granted = preVoteResponse({ term: 2, preVoteRound: 1, granted: true })
  receive(core, 'n4', granted)
  t.equal(core.state.role.kind, 'preCandidate')
  receive(core, 'n3', granted)
  t.equal(core.state.role.kind, 'candidate')
})

t.test('B60 a learner never campaigns, but gives its vote to any member that asks', async (t) => {
  const core = startCore({ term: 1 })
  receiveSnapshot(core, [5, 1], { configuration: membersOf(['n2', 'n3'], ['n1']) })
  receive(core, 'n2', append({ term: 1, after: [5, 1] }))
  persistAll(core)
  t.same(receive(core, 'n2', { kind: 'timeoutNow', term: asTerm(1), lastLogIndex: asIndex(5) }), [])
  t.same(tickAfter(core, 1000), [])
  receive(core, 'n9', requestVote({ term: 2, last: [9, 1] }))
  t.equal(core.state.votedFor, 'n9')
})

t.test(
  'B59 leadership is never transferred to a learner or removed member, and a transfer blocks membership changes',
  async (t) => {
    const core = withLearner()
    const transfer = (to: string | null) =>
      lines(give(core, { kind: 'transferLeadership', to: to === null ? null : asNodeId(to) }))
    change(core, 'remove', 'n3')
    storedBy(core, 'n4')
    for (const to of ['n3', 'n4']) t.same(transfer(to), ['gives no leadership away: unknownMember'])
    transfer(null)
    t.match(core.state.role, { transfer: { to: 'n2' } })
    storedBy(core, 'n2')
    t.same(change(core, 'remove', 'n2'), refusal('transferring'))
  },
)

t.test(
  'B95 a leader that removes itself leads without counting itself until that is committed, then hands over',
  async (t) => {
    const core = leader()
    change(core, 'remove', 'n1')
    storedBy(core, 'n2')
    tickAfter(core, 10)
    t.match(core.state, { commitIndex: 1, role: { kind: 'leader', transfer: null } })
    storedBy(core, 'n3')
    t.equal(core.state.commitIndex, 2)
    t.same(change(core, 'remove', 'n2'), refusal('transferring'))
    t.match(lines(tickAfter(core, 0)), [/-> n2 timeoutNow/, /has no leader/])
    t.same(tickAfter(core, 5000), [], 'it never campaigns again')
  },
)

t.test(
  'thesis §4.1 removing a member commits the entries that were waiting for it (CommitAfterRemoveNode)',
  async (t) => {
    const core = leader(2)
    propose(core, 'x')
    storedBy(core)
    t.equal(core.state.commitIndex, 1)
    change(core, 'remove', 'n2')
    storedBy(core)
    t.equal(core.state.commitIndex, 3)
  },
)

t.test(
  'B94 a membership change takes effect when it is appended, and is reverted if its entry is truncated',
  async (t) => {
    const core = follower('remove', 'n3', membersOf(['n1', 'n2']))
    t.same(core.state.voters, ['n1', 'n2'])
    receive(core, 'n3', append({ term: 2, entries: entriesFrom(1, [2]) }))
    t.same(core.state.voters, ['n1', 'n2', 'n3'])
  },
)

t.test('B94 a change outlives the trimming of its entry', async (t) => {
  const core = withLearner()
  give(core, { kind: 'trimLog', upTo: asIndex(2) })
  t.same([core.state.log.changes, core.state.members], [[], ['n1', 'n2', 'n3', 'n4']])
})

t.test('B89 a snapshot sets the configuration, unless the log after it has a newer one', async (t) => {
  const core = startCore()
  const note = {
    kind: 'membersChanged',
    change: 'remove',
    member: asNodeId('n3'),
    configuration: membersOf(['n1', 'n2']),
  } as const
  const entries = entriesFrom(1, [1, 1]).map((entry) => (entry.index === 2 ? { ...entry, note } : entry))
  receive(core, 'n2', append({ term: 1, entries }))
  receiveSnapshot(core, [1, 1], { configuration: membersOf(['n1', 'n2', 'n3']) })
  t.same(core.state.voters, ['n1', 'n2'])
  receiveSnapshot(core, [9, 1], { configuration: membersOf(['n1', 'n2', 'n7']) })
  t.same(core.state.voters, ['n1', 'n2', 'n7'])
})
