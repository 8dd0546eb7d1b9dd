// Tests the choice of a successor, and what a node with a slow disk may do.
import t from 'tap'
import { asNodeId } from '../../../src/base/ids.ts'
import type { Shortage } from '../../../src/base/enums.ts'
import type { MemberHealth } from '../../../src/node/health/delays.ts'
import { Fitness } from '../../../src/node/health/fitness.ts'
import type { FitnessDeps } from '../../../src/node/health/fitness.ts'
import { becomeLeader, startCore } from '../../support/raft/core.ts'

type Voter = Partial<MemberHealth & { shortage: Shortage; silentMs: number; isBehind: boolean }>

const delays = { disk: 1, cpu: 0, link: 1, local: 1 }
const healthy = { roundTripMs: 1, lagMs: 0, localMs: 1, delayMs: 1, delays, canLead: true, relievedMs: 0 }
const paused = { cause: 'cpu', ms: 400, isCurrent: true, isDispensable: true } as const

/** The fitness of the leader n1, whose followers are n2 and n3. */
function leaderOf(n2: Voter, n3: Voter, underWayMs = 0): Fitness {
  const core = startCore()
  becomeLeader(core)
  const raft = Object.assign(core.state, { commitIndex: 1, appliedIndex: 1 })
  const voters = new Map([n2, n3].map((voter, at) => [asNodeId(`n${at + 2}`), { ...healthy, ...voter }]))
  for (const [id, { silentMs = 0, isBehind = false }] of voters) {
    const progress = raft.role.kind === 'leader' ? raft.role.progress.get(id) : undefined
    Object.assign(progress ?? {}, { contactAt: raft.now - silentMs, voterMatchIndex: isBehind ? 0 : 1 })
  }
  return new Fitness({
    ...{ self: raft.self, core: { raft, disk: { underWayMs } }, space: { shortage: null } },
    table: { epochs: new Map([...voters].map(([id, { shortage = null }]) => [id, { shortage }])) },
    ...{ configSources: () => [], leader: () => raft.self, isStopping: () => false, epoch: () => 1 },
    health: () => ({ slowness: null, allowanceMs: 0, of: voters.get.bind(voters) }),
  } as unknown as FitnessDeps)
}

/** Each flaw outweighs those after it. */
const flaws: readonly Voter[] = [
  { silentMs: 500 },
  { shortage: 'disk' },
  { canLead: false },
  { isBehind: true },
  { delayMs: 30 },
  { localMs: 20 },
  { roundTripMs: 10 },
  {},
]

t.test('the successor is the voter with the lesser flaw', async (t) => {
  for (const [at, worse] of flaws.entries())
    for (const better of flaws.slice(at + 1))
      t.same([leaderOf(worse, better).successor(), leaderOf(better, worse).successor()], ['n3', 'n2'])
  t.equal(leaderOf({ silentMs: 500 }, { silentMs: 500 }).successor(), null)
})

t.test('a leader with a shortage prefers a healthy voter, but takes a slow one that has space', async (t) => {
  t.equal(leaderOf({ canLead: false }, {}).successorWithSpace(), 'n3')
  t.equal(leaderOf({ canLead: false }, { shortage: 'memory' }).successorWithSpace(), 'n2')
  for (const flaw of [{ silentMs: 500 }, { isBehind: true }, { shortage: 'disk' }] as const)
    t.equal(leaderOf(flaw, flaw).successorWithSpace(), null)
})

t.test('a slow leader needs a voter that can lead, and whose delay of the same kind is clearly shorter', async (t) => {
  const choose = (voter: Voter) => leaderOf({ canLead: false }, voter).fasterSuccessor(paused)
  t.equal(choose({ delays: { disk: 300, cpu: 100, link: 300, local: 300 } }), 'n3')
  for (const flaw of [{ delays: { ...delays, cpu: 101 } }, { canLead: false }, { roundTripMs: Infinity }])
    t.equal(choose(flaw), null)
})

t.test('H93 a leader stays unless it is clearly slower than its recovered predecessor was', async (t) => {
  t.equal(leaderOf({}, { relievedMs: 300 }).fasterSuccessor(paused), null)
  t.equal(leaderOf({}, { relievedMs: 100 }).fasterSuccessor(paused), 'n2')
})

t.test('other voters cannot count on a node whose write has taken a second', async (t) => {
  t.same([leaderOf({}, {}, 999).canVote, leaderOf({}, {}, 1000).canVote], [true, false])
})
