// Mutants of the rules by which a cluster works with slow nodes, and around them.
import type { Edit, Mutant } from './mutant.ts'

function mutant(breaks: string, name: string, edit: Edit, test = 'sim/liveness/histories'): Mutant {
  return { name, breaks, edits: [edit], tests: [test] }
}

export const slowNodeMutants: readonly Mutant[] = [
  mutant(
    'H89',
    'a vote that arrives after the election timeout is ignored',
    { file: 'src/raft/roles.ts', find: 'votes: votesOf(role)', put: 'votes: null' },
    'raft/scripts',
  ),
  mutant(
    'H89',
    'a pre-vote is granted behind a vote that is not stored yet',
    { file: 'src/raft/election.ts', find: '!isHoldingMessages(state) && ', put: '' },
    'raft/scripts',
  ),
  mutant(
    'H89',
    'overlapping pre-vote rounds both succeed',
    { file: 'src/raft/election.ts', find: 'rival > state.self', put: 'true' },
    'raft/scripts',
  ),
  mutant(
    'H89',
    'a pre-candidate always yields to a rival that cannot win',
    { file: 'src/raft/election.ts', find: 'hasYielded: true', put: 'hasYielded: false' },
    'raft/scripts',
  ),
  mutant(
    'H90',
    'the late confirmation of a read round is ignored',
    {
      file: 'src/node/calls/read-rounds.ts',
      find: 'const id = this.#nextId++;',
      put: 'this.retry(); const id = this.#nextId++;',
    },
    'node/calls/read-rounds',
  ),
  mutant(
    'S6',
    'a late confirmation also completes later reads',
    { file: 'src/node/calls/read-rounds.ts', find: 'splice(0, count)', put: 'splice(0, count && Infinity)' },
    'node/calls/read-rounds',
  ),
  mutant('H90', 'the status of a distant member is not awaited', {
    file: 'src/node/operators/member-statuses.ts',
    find: ' + this.#deps.allowanceMs()',
    put: '',
  }),
  mutant(
    'H90',
    'a distant learner is never in contact',
    { file: 'src/node/membership/reconfiguration.ts', find: 'now - this.#deps.allowanceMs()', put: 'now' },
    'sim/histories/members',
  ),
  mutant(
    'B96',
    'the outages of a learner pass for a long round trip',
    { file: 'src/node/membership/reconfiguration.ts', find: 'return now - last.seenAt', put: 'return 0' },
    'sim/histories/members',
  ),
  mutant('H91', 'a follower that applies nothing is not stalled', {
    file: 'src/node/health/health.ts',
    find: '!isBehind',
    put: 'true',
  }),
  mutant('H91', 'a follower that cannot dial its leader is ready', {
    file: 'src/node/health/health.ts',
    find: 'this.#unlinkedSamples >= stalledSamples',
    put: 'false',
  }),
  mutant('H91', 'a stalled follower keeps its waiters', {
    file: 'src/node/replica.ts',
    find: 'this.calls.endWaits()',
    put: '{}',
  }),
  mutant('H91', 'a link whose reports are too old to measure counts as fast', {
    file: 'src/node/health/health.ts',
    find: 'this.#reporters.has(role.leader)',
    put: 'false',
  }),
  mutant('H91', 'a stalled follower recovers by losing its leader', {
    file: 'src/node/health/health.ts',
    find: '? this.slowness : null',
    put: '? null : null',
  }),
  mutant('H92', 'a slow leader ignores its successor', {
    file: 'src/raft/transfer.ts',
    find: 'role.isSlow = isFaster',
    put: 'role.isSlow = false',
  }),
  mutant('H92', 'a leader hands over only if a healthy majority reports to it', {
    file: 'src/node/health/delays.ts',
    find: ', provenMs)',
    put: ')',
  }),
  mutant(
    'H92',
    'a slow leader keeps offering leadership over a slow link',
    {
      file: 'src/node/health/fitness.ts',
      find: ' + roundTripMs',
      put: '',
    },
    'node/health/fitness',
  ),
  mutant('H92', 'the CPU time of other threads counts as lag', {
    file: 'src/node/health/loop-meter.ts',
    find: 'Math.min(gapMs, this.#last.activeMs - last.activeMs)',
    put: 'gapMs',
  }),
  mutant('H92', 'a delay is compared with delays of other kinds', {
    file: 'src/node/health/delays.ts',
    find: '({ delays }) => delays[cause]',
    put: '({ delayMs }) => delayMs',
  }),
  mutant('H92', 'a successor stays although its fault is of another kind', {
    file: 'src/node/health/last-handover.ts',
    find: 'leaderCause === last.excess.cause',
    put: 'true',
  }),
  mutant(
    'H92',
    'a voter that has stopped storing entries is the successor',
    { file: 'src/node/health/fitness.ts', find: 'hasCommitted || behindMs', put: 'true || behindMs' },
    'node/health/fitness',
  ),
  mutant(
    'H93',
    'a slow leader hands over to a voter that is slower for another cause',
    { file: 'src/node/health/fitness.ts', find: ' && delays.local + gainMinMs <= ms', put: '' },
    'node/health/fitness',
  ),
  mutant('H93', 'a leader hands over for a delay that has ended', {
    file: 'src/node/health/delays.ts',
    find: 'latest[cause] > 0',
    put: 'true',
  }),
  mutant('H93', 'a long delay counts as one sample', {
    file: 'src/node/health/delays.ts',
    find: '1 + Math.floor(Math.max(link, local) / sampleMs)',
    put: '1',
  }),
  mutant('H93', 'a slow node that the quorum needs is unready', {
    file: 'src/node/health/health.ts',
    find: ' && isDispensable',
    put: '',
  }),
  mutant('H93', 'a node is slow regardless of the others', {
    file: 'src/node/health/delays.ts',
    find: ' && ms >= slowFactor * than',
    put: '',
  }),
  mutant('H93', 'a brief delay makes a node slow', {
    file: 'src/node/health/delays.ts',
    find: 'sustainedSamples = 8',
    put: 'sustainedSamples = 2',
  }),
  mutant('H93', 'leadership circles under load', {
    file: 'src/node/health/last-handover.ts',
    find: 'leaderCause !== null',
    put: 'false',
  }),
  mutant(
    'H93',
    'a busy process counts as paused',
    { file: 'src/node/health/loop-meter.ts', find: 'busyShare = 0.1', put: 'busyShare = 2' },
    'node/health/loop-meter',
  ),
]
