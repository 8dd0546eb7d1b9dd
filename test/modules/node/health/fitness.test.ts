// Tests the choice of a successor, and what a node with a slow disk may do.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { Shortage } from '../../../../src/base/enums.ts'
import type { DetailedStatus, Statuses } from '../../../../src/codec/status-frame.ts'
import type { MemberHealth } from '../../../../src/node/health/delays.ts'
import { Fitness } from '../../../../src/node/health/fitness.ts'
import type { FitnessDeps } from '../../../../src/node/health/fitness.ts'
import { becomeLeader, roleOf, startCore } from '../../../support/raft/core.ts'

type Voter = Partial<MemberHealth & { shortage: Shortage; silentMs: number; lacks: 'latest' | 'old' }>

const delays = { disk: 1, cpu: 0, link: 1, local: 1 }
const healthy = { roundTripMs: 1, lagMs: 0, localMs: 1, delayMs: 1, delays, canLead: true, relievedMs: 0 }
const paused = { cause: 'cpu', ms: 400, isCurrent: true, isDispensable: true } as const

/** The fitness of the leader n1, whose followers are n2 and n3. It has committed an entry a second ago, and one just now. */
function leaderOf(n2: Voter, n3: Voter, underWayMs = 0, reported = healthy): Fitness {
  const core = startCore()
  becomeLeader(core)
  const raft = Object.assign(core.state, { commitIndex: 2, appliedIndex: 2 })
  Object.assign(raft.log, { lastIndex: 2, window: [{ time: 0 }, { time: 1000 }] })
  const { clock, progress } = roleOf(core, 'leader')
  clock.time = 1000
  const voters = new Map([n2, n3].map((voter, at) => [asNodeId(`n${at + 2}`), { ...healthy, ...voter }]))
  for (const [id, { silentMs = 0, lacks }] of voters) {
    const voterMatchIndex = lacks === undefined ? 2 : { latest: 1, old: 0 }[lacks]
    Object.assign(progress.get(id) ?? {}, { contactAt: raft.now - silentMs, voterMatchIndex })
  }
  return new Fitness({
    ...{ self: raft.self, core: { raft, disk: { underWayMs } }, space: { shortage: null } },
    table: { epochs: new Map([...voters].map(([id, { shortage = null }]) => [id, { shortage }])) },
    ...{ configSources: () => [], leader: () => raft.self, isStopping: () => false, epoch: () => 1 },
    health: () => ({ slowness: null, reported, allowanceMs: 0, of: voters.get.bind(voters) }),
  } as unknown as FitnessDeps)
}

/** Each flaw outweighs those after it. */
const flaws: readonly Voter[] = [
  { silentMs: 500 },
  { lacks: 'old' },
  { shortage: 'disk' },
  { canLead: false },
  { lacks: 'latest' },
  { delayMs: 30 },
  { localMs: 20 },
  { roundTripMs: 10 },
  {},
]

t.test('the successor is the voter with the lesser flaw', async (t) => {
  for (const [at, worse] of flaws.entries())
    for (const better of flaws.slice(Math.max(at + 1, 2)))
      t.same([leaderOf(worse, better).successor(), leaderOf(better, worse).successor()], ['n3', 'n2'])
})

t.test('the choice is left to the Raft core if no voter in contact keeps up', async (t) => {
  t.equal(leaderOf({ silentMs: 500 }, { silentMs: 500 }).successor(), null)
  t.equal(leaderOf({ silentMs: 500 }, { lacks: 'old' }).successor(), null)
  t.equal(leaderOf({ silentMs: 500 }, { lacks: 'old', roundTripMs: Infinity }).successor(), null)
})

t.test('a leader with a shortage prefers a healthy voter, but takes a slow one that has space', async (t) => {
  t.equal(leaderOf({ canLead: false }, {}).successorWithSpace(), 'n3')
  t.equal(leaderOf({ canLead: false }, { shortage: 'memory' }).successorWithSpace(), 'n2')
  for (const flaw of [{ silentMs: 500 }, { lacks: 'latest' }, { shortage: 'disk' }] as const)
    t.equal(leaderOf(flaw, flaw).successorWithSpace(), null)
})

t.test('a slow leader needs a voter that can lead, and whose delay of the same kind is clearly shorter', async (t) => {
  const choose = (voter: Voter) => leaderOf({ canLead: false }, voter).fasterSuccessor(paused)
  t.equal(choose({ delays: { disk: 300, cpu: 100, link: 300, local: 300 } }), 'n3')
  for (const flaw of [{ delays: { ...delays, cpu: 101 } }, { canLead: false }, { roundTripMs: Infinity }])
    t.equal(choose(flaw), null)
})

t.test('H93 a slow leader stays if a disk or CPU that its successor depends on is about as slow', async (t) => {
  const choose = (local: number) =>
    leaderOf({ canLead: false }, { delays: { ...delays, local } }).fasterSuccessor(paused)
  t.same([choose(350), choose(351)], ['n3', null])
})

t.test('H93 a leader stays unless it is clearly slower than its recovered predecessor was', async (t) => {
  t.equal(leaderOf({}, { relievedMs: 300 }).fasterSuccessor(paused), null)
  t.equal(leaderOf({}, { relievedMs: 100 }).fasterSuccessor(paused), 'n2')
})

t.test('other voters cannot count on a node whose write has taken a second', async (t) => {
  t.same([leaderOf({}, {}, 999).canVote, leaderOf({}, {}, 1000).canVote], [true, false])
})

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')

/** The statuses of three ready and connected nodes, except for `changes`. Null stands for no response. */
function statusesWith(changes: Readonly<Record<string, Partial<DetailedStatus> | null>> = {}): Statuses {
  const ids = [n1, n2, n3]
  const statusOf = (id: string) =>
    ({ isReady: true, linked: ids.filter((other) => other !== id), slowLinks: [], ...changes[id] }) as DetailedStatus
  return new Map(ids.filter((id) => changes[id] !== null).map((id) => [id, statusOf(id)]))
}

t.test('a voter is fit to lead if it says so, and hears the leader', async (t) => {
  const isFit = (voter: Voter) => leaderOf(voter, {}).isFitToLead(n2)
  t.same([{}, { canLead: false }, { roundTripMs: Infinity }].map(isFit), [true, false, false])
})

t.test('a preferred leader must be ready, and connected to every member that the leader reaches', async (t) => {
  for (const [changes, expected] of [
    [{}, null],
    [{ n2: null }, 'it does not respond'],
    [{ n2: { isStopPending: true } }, 'it is about to stop'],
    [{ n2: { isReady: false } }, 'it is not ready'],
    [{ n2: { linked: [n1] } }, 'it is not connected to n3'],
    [{ n3: { linked: [n1] } }, 'it is not connected to n3'],
    [{ n1: { linked: [n2] }, n2: { linked: [n1] }, n3: null }, null],
    [{ n2: { slowLinks: [n3] } }, 'it has a slow link to n3'],
    [{ n1: { slowLinks: [n3] }, n2: { slowLinks: [n3] } }, null],
  ] as const)
    t.equal(leaderOf({}, {}).whyNoTransferTo(n2, statusesWith(changes)), expected)
})

t.test('a preferred leader waits only for a follower that is known to be very slow', async (t) => {
  for (const [localMs, expected] of [
    [999, null],
    [1000, 'a new term could stall n3, whose disk or CPU is very slow'],
    [Infinity, null],
  ] as const)
    t.equal(leaderOf({}, { localMs }).whyNoTransferTo(n2, statusesWith()), expected)
})

t.test('a preferred leader must be able to take over quickly, and to stay', async (t) => {
  for (const [voter, expected] of [
    [{ lacks: 'latest', localMs: 99, roundTripMs: 250, delays: { ...delays, link: 99 } }, null],
    [{ lacks: 'old' }, 'it lags behind the log'],
    [{ localMs: 100 }, 'its quorum has a slow disk or CPU'],
    [{ delays: { ...delays, local: 100 } }, 'its quorum has a slow disk or CPU'],
    [{ roundTripMs: 251 }, 'its round trips exceed half of the minimum election timeout'],
    [{ delayMs: 100, delays: { ...delays, link: 100 } }, 'its links would make it a slow leader'],
  ] as const)
    t.equal(leaderOf(voter, {}).whyNoTransferTo(n2, statusesWith()), expected)
})

t.test('H93 a preferred leader waits while any former leader would keep it from handing over', async (t) => {
  const relieved = { ...healthy, relievedMs: 300 }
  for (const fitness of [leaderOf(relieved, {}), leaderOf({}, relieved), leaderOf({}, {}, 0, relieved)])
    t.equal(fitness.whyNoTransferTo(n2, statusesWith()), 'a slow leader has recently handed over')
})
