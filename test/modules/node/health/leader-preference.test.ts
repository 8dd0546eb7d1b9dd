// Tests when a leader transfers leadership to a preferred member, and what it logs. The liveness simulation tests the
// effects on a cluster.
import t from 'tap'
import { asNodeId, asTerm } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { PreferredLeader } from '../../../../src/codec/status-frame.ts'
import { sampleMs } from '../../../../src/node/health/delays.ts'
import { LeaderPreference } from '../../../../src/node/health/leader-preference.ts'
import type { LeaderPreferenceDeps } from '../../../../src/node/health/leader-preference.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const n9 = asNodeId('n9')

/** The leader n1 of three nodes with the same list. Its transfers fail, unless the test elects their target. */
function setUp(preferredLeaders: readonly NodeId[]) {
  const host = new ManualHost()
  const ids = [n1, n2, n3]
  const raft = { members: ids, voters: ids, currentTerm: 1, role: { kind: 'leader', transfer: null as object | null } }
  const state = { leader: n1, rounds: 0, unfit: new Set<NodeId>(), obstacles: new Map<NodeId, string>() }
  const list = preferredLeaders.map((member) => ({ member, waitMs: 10_000 }))
  const statuses = new Map<NodeId, { preferredLeaders: readonly PreferredLeader[] }>(
    ids.map((id) => [id, { preferredLeaders: list }]),
  )
  const transfers: string[] = []
  const fitness = {
    hasCaughtUp: true,
    isFitToLead: (id: NodeId) => ids.includes(id) && !state.unfit.has(id),
    whyNoTransferTo: (id: NodeId) => state.obstacles.get(id) ?? null,
  }
  const collect = (done: (all: typeof statuses) => void): void => {
    state.rounds += 1
    done(statuses)
  }
  const preference = new LeaderPreference({
    self: n1,
    preferredLeaders,
    host,
    core: { raft, receive: ({ to }: { to: NodeId }) => transfers.push(`${to} at ${host.time / 1000} s`) },
    fitness,
    statuses: { collect },
    leader: () => state.leader,
  } as unknown as LeaderPreferenceDeps)
  const pass = (ms: number): void => {
    for (let leftMs = ms; leftMs > 0; leftMs -= sampleMs) {
      host.time += sampleMs
      preference.sample()
    }
  }
  const elect = (leader: NodeId): void => {
    state.leader = leader
    raft.currentTerm += 1
    raft.role.kind = leader === n1 ? 'leader' : 'follower'
    preference.leaderChanged(leader, asTerm(raft.currentTerm))
  }
  const logged = (level: string) => host.reports.filter((each) => each.level === level).map(({ message }) => message)
  return { preference, raft, state, fitness, statuses, transfers, pass, elect, logged }
}

t.test('without a list, a node sends and logs nothing', async (t) => {
  const { preference, state, transfers, pass, logged } = setUp([])
  pass(60_000)
  t.equal(await new Promise((resolve) => preference.findSuccessorOf(n1, resolve)), null)
  t.same([state.rounds, transfers, logged('info'), logged('warn')], [0, [], [], []])
})

t.test('a preferred leader stays, wherever it is in the list', async (t) => {
  const { transfers, pass } = setUp([n2, n1])
  pass(60_000)
  t.same(transfers, [])
})

t.test('the first member without an obstacle takes over, and the next is not tried at once', async (t) => {
  const { state, transfers, pass } = setUp([n3, n2])
  pass(10_000)
  state.obstacles.set(n3, 'it is about to stop')
  pass(10_000)
  t.same(transfers, ['n3 at 10 s', 'n2 at 20 s'])
})

t.test('the wait starts again after an unfit sample, a restart of the member and an election', async (t) => {
  const { preference, state, transfers, pass, elect } = setUp([n2])
  pass(8500)
  state.unfit.add(n2)
  pass(500)
  state.unfit.clear()
  pass(9000)
  preference.gone(n2)
  pass(9000)
  elect(n1)
  pass(10_000)
  t.same(transfers, ['n2 at 37 s'])
})

t.test('H93 the wait after failed transfers grows to an hour', async (t) => {
  const { transfers, pass } = setUp([n2])
  pass(8_000_000)
  t.same(
    transfers,
    [10, 20, 80, 680, 4280, 7880].map((seconds) => `n2 at ${seconds} s`),
  )
})

t.test('H93 every short tenure counts once, and ten minutes under a preferred leader reset the count', async (t) => {
  const { preference, pass, elect } = setUp([n2])
  const waitMs = () => preference.list[0]?.waitMs
  pass(10_000)
  elect(n2)
  t.equal(waitMs(), 10_000, 'the transfer and its election are one attempt')
  elect(n3)
  pass(600_000)
  elect(n2)
  pass(599_500)
  t.equal(waitMs(), 60_000, 'the transfer by another leader counts too')
  pass(500)
  t.equal(waitMs(), 10_000)
})

t.test('a transfer that is under way is left alone', async (t) => {
  const { raft, transfers, pass } = setUp([n2])
  raft.role.transfer = { to: n3 }
  pass(11_000)
  t.same(transfers, [])
})

t.test('the leader logs each obstacle once, and the reason for its transfer', async (t) => {
  const { state, pass, logged } = setUp([n2])
  state.obstacles.set(n2, 'it is about to stop')
  pass(20_000)
  state.obstacles.clear()
  pass(500)
  t.same(logged('info'), [
    'the preferred leader n2 cannot take over yet, because it must first be a fit voter for 10 s',
    'the preferred leader n2 cannot take over yet, because it is about to stop',
    'transferring leadership to n2, because it is a preferred leader and this node is not',
  ])
  t.same(logged('warn'), [])
})

t.test('H93 a member that is not in its own list does not take over, and the difference is logged', async (t) => {
  const { statuses, transfers, pass, logged } = setUp([n2, n3])
  statuses.set(n2, { preferredLeaders: [{ member: n1, waitMs: 10_000 }] })
  statuses.set(n3, { preferredLeaders: [] })
  pass(60_000)
  t.same(transfers, [])
  t.match(logged('warn'), [/^--preferred-leaders is n2,n3 on this node, but n2 has n1 and n3 has none\./])
})

t.test('an ID that is not a member causes one warning, once the node knows the current members', async (t) => {
  const { raft, fitness, pass, logged } = setUp([n9, n3])
  fitness.hasCaughtUp = false
  pass(1000)
  t.same(logged('warn'), [])
  fitness.hasCaughtUp = true
  pass(1000)
  raft.members = [n1, n2, n3, n9]
  pass(1000)
  raft.members = [n1, n2, n9]
  pass(1000)
  t.match(logged('warn'), [/names n9, but the members are n1, n2, n3\./, /names n3, but the members are n1, n2, n9\./])
})

t.test("a leader's successor is the running voter with the shortest wait in that leader's list", async (t) => {
  const { preference, statuses } = setUp([n2, n3])
  const successorOf = (leader: NodeId) => new Promise((resolve) => preference.findSuccessorOf(leader, resolve))
  const later = { member: n2, waitMs: 60_000 }
  const sooner = { member: n3, waitMs: 10_000 }
  statuses.set(n1, { preferredLeaders: [{ member: n9, waitMs: 10_000 }, later, sooner] })
  t.equal(await successorOf(n2), null, 'a preferred leader has none')
  t.same(await successorOf(n1), sooner)
  statuses.delete(n3)
  t.same(await successorOf(n1), later)
  statuses.set(n2, { preferredLeaders: [] })
  t.same(await successorOf(n1), sooner, 'a member that is down takes over after its return')
  statuses.set(n1, { preferredLeaders: [] })
  t.equal(await successorOf(n1), null, 'a leader without a list never hands over')
})
