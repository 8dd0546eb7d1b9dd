// Runs the whole core under random schedules: message loss, duplication and reordering, one-way partitions, crashes
// that lose unsynced writes, batched and hanging writes, stalls, clock jumps, proposals, reads, transfers, trims,
// snapshots and lost disks. Every check runs after every step. Finally all faults heal, and a leader must emerge and
// every member catch up. Set SCHEDULES=20000 for a longer run.
import { fc, propertySeed } from '../support/fast-check.ts'
import { runCount } from '../support/run-count.ts'
import t from 'tap'
import { playSchedule, schedules } from '../support/raft/schedule.ts'
import type { Action } from '../support/raft/schedule.ts'
import type { World, WorldEvent } from '../support/raft/world.ts'

const count = Number(process.env['SCHEDULES'] ?? runCount(500))
// A long run exceeds tap's time limit for a test.
if (process.env['SCHEDULES'] !== undefined) t.setTimeout(0)

/** Events that must occur in some schedule. If one does not, the schedules have lost coverage. */
const wanted = [
  'truncation',
  'truncation over a write under way',
  'load',
  'readReady',
  'rejectRead',
  'rejectProposal overloaded',
  'rejectProposal transferring',
  'rejectTransfer timedOut',
  ...['candidate', 'follower', 'leader', 'preCandidate'].flatMap((role) => [
    `preVote at ${role}`,
    `preVoteResponse at ${role}`,
    `requestVote at ${role}`,
    `requestVoteResponse at ${role}`,
    `appendAccepted at ${role}`,
    `persisted at ${role}`,
    `peerGone at ${role}`,
    `peerConnected at ${role}`,
  ]),
  ...['candidate', 'follower', 'preCandidate'].map((role) => `appendEntries at ${role}`),
  'appendRejected at leader',
  'trim at leader',
  'trim at follower',
  'sendSnapshot',
  'ignoreSnapshot',
  'installSnapshot',
  'installSnapshot with a tail',
  'snapshotReceived at follower',
  'snapshotReceived at leader',
  'snapshotReceived at preCandidate',
  'snapshotReceived at candidate',
  'snapshotEnded at leader',
  'snapshotEnded at follower',
  'storeVoterSince',
  'rejectReplacement notLeader',
  'rejectReplacement takingOver',
  'rejectReplacement underWay',
  'rejectReplacement alreadyCurrent',
  'timeoutNow at follower',
  'readIndex at leader',
  'readIndexResponse at follower',
]

t.test(`${count} random schedules violate no invariant, and every cluster recovers`, async (t) => {
  const seen = new Set<string>()
  let leaders = 0
  let commits = 0
  const property = fc.property(schedules, (schedule) => {
    const { history } = playSchedule(schedule, (event) => note(seen, event))
    leaders += history.leaderOf.size
    commits += history.committed.length
  })
  const missing = () => wanted.filter((what) => !seen.has(what))
  fc.assert(property, { numRuns: count })
  // The rarest event occurs in one of a hundred schedules, so one round misses it now and then.
  for (let more = 1; more <= 10 && missing().length > 0; more++)
    fc.assert(property, { numRuns: count, seed: propertySeed + more })
  t.comment(`${leaders} leaders, ${commits} entries committed`)
  t.same(missing(), [], 'every event that should occur did occur')
})

t.test(
  'a disk counts as lost once an operator has asked to replace it, even if the stalled leader has not seen the request',
  async (t) => {
    const world = playThree([
      ['elapse', 2],
      ['wipe', 1],
      ['live', 0, 16],
      ['stall', 2],
      ['replace', 1],
      // The old disk of n2 comes back. When n3 resumes, it replaces that disk with one that no longer exists.
      ['remount', 1],
      ['wipe', 0],
    ])
    t.same(disksOf(world), ['n1.1', 'n2.1', 'n3.1'], 'n1 may not lose its disk as well: three nodes survive one loss')
  },
)

t.test('a reinstated disk counts as lost until it has stored the entry that reinstates it', async (t) => {
  const world = playThree([
    ['wipe', 1],
    ['elect', 0, 4],
    ['replace', 1],
    ['hang', 1],
    ['remount', 1],
    ['live', 0, 10],
    // n2 has its first disk again, which is reinstated but cannot write. That disk has neither replacement entry.
    ['replace', 1],
    ['live', 0, 10],
    ['wipe', 0],
  ])
  t.same(disksOf(world), ['n1.1', 'n2.1', 'n3.1'], 'n1 may not lose its disk as well: three nodes survive one loss')
})

/** Three members play these actions, each with its `pick` and `amount`, and then recover. */
function playThree(actions: readonly (readonly [kind: Action['kind'], pick: number, amount?: number])[]): World {
  const all = actions.map(([kind, pick, amount = 0]) => ({ kind, pick, other: 0, amount }))
  return playSchedule({ memberCount: 3, seed: 0, diskMs: 1, actions: all }, () => {})
}

function disksOf({ members }: World): readonly string[] {
  return members.map(({ disk }) => disk.diskId)
}

function note(seen: Set<string>, event: WorldEvent): void {
  if (event.kind === 'given') {
    const { happening, member } = event
    seen.add(`${happening.kind === 'message' ? happening.message.kind : happening.kind} at ${member.state.role.kind}`)
  } else if (event.kind === 'effect') {
    const { effect, member } = event
    if (effect.kind === 'loadEntries') seen.add('load')
    if (effect.kind === 'readReady' || effect.kind === 'rejectRead') seen.add(effect.kind)
    if (effect.kind === 'sendSnapshot' || effect.kind === 'ignoreSnapshot') seen.add(effect.kind)
    if (effect.kind === 'storeVoterSince') seen.add(effect.kind)
    if (effect.kind === 'rejectProposal' || effect.kind === 'rejectTransfer')
      seen.add(`${effect.kind} ${effect.reason}`)
    if (effect.kind === 'installSnapshot') seen.add(`installSnapshot${effect.keepsTail ? ' with a tail' : ''}`)
    if (effect.kind === 'rejectReplacement') seen.add(`${effect.kind} ${effect.reason}`)
    if (effect.kind === 'persist' && effect.trimTo !== null) seen.add(`trim at ${member.state.role.kind}`)
    if (effect.kind === 'persist' && effect.truncateFrom !== null) {
      seen.add('truncation')
      if (member.disk.queue.some((write) => 'entries' in write && write.entries.length > 0))
        seen.add('truncation over a write under way')
    }
  }
}
