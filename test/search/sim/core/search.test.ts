// A few seconds of the search of the Raft core, and its histories. situations.release.test.ts continues with further seeds.
import t from 'tap'
import { asIndex } from '../../../../src/base/ids.ts'
import { checkVoterProof } from '../../../support/raft/checks.ts'
import { printMember } from '../../../support/raft/print.ts'
import type { Member } from '../../../support/raft/world.ts'
import { replay, runCoreSeed, scenarioOf, shrinkHistory } from './run.ts'
import type { CoreRun } from './run.ts'
import { formatHistory, parseHistory } from './steps.ts'
import type { Step } from './steps.ts'

t.test('C33 the first seeds of the Raft core violate no invariant, and decide nothing without evidence', async (t) => {
  const failures = Array.from({ length: 200 }, (_, seed) => ({ seed, violation: runCoreSeed(seed).violation }))
  t.same(
    failures.filter(({ violation }) => violation !== null),
    [],
  )
})

t.test('the text of a history replays to the same state', async (t) => {
  for (let seed = 0; seed < 10; seed++) {
    const { steps, world } = runCoreSeed(seed)
    const replayed = replay(scenarioOf(seed), parseHistory(formatHistory(steps), world.members.length))
    t.same(replayed.world.members.map(printMember), world.members.map(printMember))
  }
})

t.test('a mistake in the text of a history is named', async (t) => {
  t.throws(() => parseHistory('tick n1; tock n1', 3), { message: '"tock n1" is not a step of a history' })
  t.throws(() => parseHistory('drop n1 n2 prevote', 3), { message: /needs one of these messages: preVote, / })
  t.throws(() => parseHistory('cut n1 n4', 3), { message: '"cut n1 n4" names an unknown member' })
})

const threeMembers = { ...scenarioOf(1), members: 3, initialMembers: 3, keepsQuorum: true, options: {} }
const election =
  'timeout n1; deliver n1 n3 preVote; deliver n3 n1 preVoteResponse; write n1 1; deliver n1 n3 requestVote; write n3 2; ' +
  'deliver n3 n1 requestVoteResponse'

t.test('a history shrinks to the steps that its failure needs', async (t) => {
  const failsWithLeader = (steps: readonly Step[]): CoreRun => {
    const run = replay(threeMembers, steps)
    return { ...run, violation: run.world.history.leaderOf.size > 0 ? 'a leader was elected' : null }
  }
  const noisy = parseHistory(election.replaceAll(';', '; read n2 1; restart n2; deliver n1 n2 preVote;'), 3)
  t.equal(formatHistory(shrinkHistory(failsWithLeader(noisy), failsWithLeader).steps), election)
})

/** Plays a history after the election of n1, then tries to wipe n3 and lets the cluster recover. */
function disksAfter(history: string): readonly string[] {
  const { world, violation } = replay(threeMembers, parseHistory(`${election}; ${history}; wipe n3; recover n1`, 3))
  return violation === null ? world.members.map(({ disk }) => disk.diskId) : [violation]
}

const commit = 'tick n1; deliver n1 n3 appendEntries; write n1 9; write n3 9; deliver n3 n1 appendAccepted; '
  .repeat(4)
  .slice(0, -2)

t.test('a disk counts as lost once an operator has asked a stalled leader to replace it', async (t) => {
  t.same(disksAfter(commit), ['n1.1', 'n2.1', 'n3.2'], 'three members may lose one disk')
  t.same(disksAfter(`${commit}; wipe n2; stall n1; replace n1 n2; remount n2`), ['n1.1', 'n2.1', 'n3.1'])
})

t.test('a reinstated disk counts as lost until it has stored the entry that reinstates it', async (t) => {
  const history = `${commit}; wipe n2; replace n1 n2; ${commit}; remount n2; replace n1 n2; ${commit}`
  t.same(disksAfter(history), ['n1.1', 'n2.1', 'n3.1'])
})

t.test('H28 a response may leave after the write that also stores the replacement of its disk', async (t) => {
  const replace = 'wipe n2; replace n1 n2; remount n2; tick n1; reconnect n1 n2; timeout n1; timeout n1'
  const append = 'deliver n1 n2 appendEntries; '.repeat(4)
  const history = parseHistory(`${election}; ${commit}; ${replace}; ${append}write n2 9`, 3)
  const { world, violation } = replay({ ...threeMembers, keepsQuorum: false, isOrdered: false }, history)
  t.equal(violation, null)
  t.match(world.members[1]?.disk.log.entries.at(-1)?.note, { kind: 'memberReplaced', diskId: 'n2.2' })
  t.match(world.network.flights.find(({ from }) => from === 'n2')?.voter, { disk: 'n2.1' })
})

t.test('H28 a voter proof that ignores the replacement of its disk is detected', async (t) => {
  const { world } = replay(threeMembers, parseHistory(`${election}; ${commit}; wipe n2; replace n1 n2`, 3))
  const [n1, n2] = world.members as [Member, Member]
  const withLeadersLog = { ...n2, log: n1.log }
  const check = (since: number) => () =>
    checkVoterProof(world.history, withLeadersLog, { disk: n2.disk.diskId, since: asIndex(since) })
  t.doesNotThrow(check(2))
  t.throws(check(1), /^H28: n2 speaks as a voter since entry 1/)
})

t.test('a deposed leader may truncate the entries that it is still reading from disk', async (t) => {
  const elect = (id: string, voter: string) =>
    `timeout ${id}; deliver ${id} ${voter} preVote; deliver ${voter} ${id} preVoteResponse; write ${id} 9; ` +
    `deliver ${id} ${voter} requestVote; write ${voter} 9; deliver ${voter} ${id} requestVoteResponse; write ${id} 9; tick ${id}`
  const history = [
    `${election}; propose n1 9; propose n1 9; propose n1 9; write n1 9; restart n1`,
    elect('n1', 'n3'),
    // n3 stores the entries up to 2, and n1 begins to read entry 4.
    'deliver n1 n3 appendEntries; deliver n3 n1 appendRejected; tick n1; load n1',
    'deliver n1 n3 appendEntries; write n3 9; deliver n3 n1 appendAccepted; tick n1; load n1; tick n1; restart n3',
    elect('n3', 'n2'),
    'deliver n3 n1 appendEntries; write n1 9',
  ].join('; ')
  const scenario = { ...threeMembers, isOrdered: true, options: { appendBytesMax: 1 } }
  const [n1] = replay(scenario, parseHistory(history, 3)).world.members
  t.match(
    { lastIndex: n1?.disk.log.entries.length, loads: n1?.loads },
    { lastIndex: 3, loads: [{ effect: { from: 4 } }] },
  )
  t.equal(replay(scenario, parseHistory(`${history}; load n1`, 3)).violation, null)
})

t.test('members that have lost their checkpoints make new ones, and can then become voters', async (t) => {
  const history = parseHistory('damage n2; damage n3; recover n1', 3)
  t.equal(replay({ ...threeMembers, initialMembers: 1 }, history).violation, null)
})

t.test('the recovery is not over while a member that has installed a snapshot is in a later term', async (t) => {
  const campaign = 'timeout n2; deliver n2 n3 preVote; deliver n3 n2 preVoteResponse; write n2 1; timeout n2; cut n1 n2'
  const proposals = 'timeout n1; propose n1 29; propose n1 52; propose n1 48'
  const history = parseHistory(`${campaign}; ${election}; ${proposals}; recover n1`, 3)
  t.equal(replay({ ...threeMembers, options: { heartbeatMs: 300, notifyCommit: 'awaited' } }, history).violation, null)
})

t.test('a member makes no checkpoint until the snapshot that it is installing is durable', async (t) => {
  const loseState = 'checkpoint n1; checkpoint n3; write n3 9; damage n3'
  const install = 'donate n1 n3; arrive n1 n3; checkpoint n3; write n3 9; restart n3'
  const history = `${election}; ${commit}; ${loseState}; propose n1 1; ${commit}; ${commit}; ${install}`
  const { world, violation } = replay({ ...threeMembers, keepsQuorum: false }, parseHistory(history, 3))
  t.equal(violation, null)
  t.match(world.members[2]?.state, { hasState: true, appliedIndex: 1, log: { lastIndex: 2 } })
})

t.test('a vote request may leave after the write that also replaces its log with a snapshot', async (t) => {
  const history = [
    `${election}; propose n1 1; propose n1 1; write n1 9; restart n1`,
    // n3 grants the pre-vote of n1 for term 3, and then leads term 2 and trims its log.
    'timeout n3; deliver n3 n2 preVote; deliver n2 n3 preVoteResponse; write n3 9',
    'deliver n3 n1 requestVote; write n1 9; timeout n1; deliver n1 n3 preVote',
    'deliver n3 n2 requestVote; write n2 9; deliver n2 n3 requestVoteResponse',
    commit.replaceAll('n3', 'n2').replaceAll('n1', 'n3'),
    'checkpoint n3; tick n3; deliver n3 n1 preVoteResponse; arrive n3 n1; write n1 9',
  ].join('; ')
  const { world, violation } = replay({ ...threeMembers, isOrdered: false }, parseHistory(history, 3))
  t.equal(violation, null)
  t.match(world.members[0]?.state, { currentTerm: 3, role: { kind: 'follower' }, log: { lastIndex: 1 } })
  const request = world.network.flights.findLast(({ message }) => message.kind === 'requestVote')
  t.match(request, { from: 'n1', message: { term: 3, lastLogIndex: 3 } })
})
