// Ends all faults in a world of Raft cores. Within a bounded time, a leader must emerge and commit, every member must become a
// voter, and all logs must become equal.
import { assert } from '../../../../src/base/assert.ts'
import { isVoter } from '../../../../src/raft/voter-disks.ts'
import { startWriting } from '../../../support/raft/disk.ts'
import { changeIfAllowed, isHealthyVoter, replaceWiped } from '../../../support/raft/operator.ts'
import { run } from '../../../support/raft/run.ts'
import { makeCheckpoint, trim } from '../../../support/raft/snapshots.ts'
import { beginTransfer, give, newestLeader, restart, resume } from '../../../support/raft/world.ts'
import type { Member, World } from '../../../support/raft/world.ts'

/** How long a healed world may take to elect a leader and to apply a proposal on every member. */
const healMs = 6000

export function checkRecovery(world: World): void {
  world.network.cut.clear()
  for (const member of world.members) {
    member.disk.latencyMs = 2
    if (!member.isUp) restart(world, member, { dropOldFrames: true })
    if (member.isStalled) resume(world, member)
    startWriting(member.disk, world.now)
  }
  const before = world.history.committed.length
  // Proposes repeatedly, as clients would, because a leader that is about to be deposed loses proposals.
  world.timer = { everyMs: 100, dueAt: world.now, act: () => maintain(world) }
  const isServed = run(
    world,
    world.now + healMs,
    () =>
      appliedEverywhere(world) > before &&
      isLeaderFollowed(world) &&
      world.members.every((each) => isHealthyVoter(world, each) && each.state.voters.length === world.members.length),
  )
  assert(
    isServed,
    `no proposal is applied everywhere, or not every member is a voter that follows the leader, ${healMs} ms after all faults ended`,
  )
  world.timer = null
  run(world, world.now + 1000)
  const leader = newestLeader(world)
  run(world, world.now + 1000)
  assert(leader !== null && leader === newestLeader(world), 'a healed world keeps its leader')
  for (const { log } of world.members)
    assert(log.prefixes.at(-1) === world.history.committed.at(-1), 'all logs are equal')
  checkNothingLeft(leader)
  for (const { state } of world.members) assert(state.durability.inFlight.length === 0, 'no write is under way')
}

/** The routine work of operators and shells: checkpoints, promotions, replacements, snapshots and a proposal. */
function maintain(world: World): void {
  const leader = newestLeader(world)
  if (leader === null) return
  if (makeCheckpoint(world, leader)) trim(world, leader, 5)
  for (const member of world.members) {
    if (member.disk.checkpoint === null) makeCheckpoint(world, member)
    if (!leader.state.voters.includes(member.id)) changeIfAllowed(world, leader, member)
    if (!isVoter(member.state)) replaceWiped(world, leader, member)
    if (!member.state.hasState && leader.transfers.length === 0) beginTransfer(world, leader, member.id, 5)
  }
  give(world, leader, { kind: 'propose', payload: new Uint8Array(3).fill(122), note: null, exempt: true })
}

/** A member can catch up through a snapshot while it is in a later term. Its next response then deposes the leader. */
function isLeaderFollowed(world: World): boolean {
  const leader = newestLeader(world)
  if (leader === null) return false
  return world.members.every(
    ({ id, state: { role, currentTerm } }) =>
      id === leader.id ||
      (role.kind === 'follower' && role.leader === leader.id && currentTerm === leader.state.currentTerm),
  )
}

function appliedEverywhere(world: World): number {
  return Math.min(...world.members.map(({ appliedIndex }) => appliedIndex))
}

/** Checks that the leader's counters are zero when idle. A leak would eventually block all proposals (B24, B31). */
function checkNothingLeft({ state: { role } }: Member): void {
  assert(role.kind === 'leader', 'the leader leads')
  assert(role.uncommittedBytes === 0, `${role.uncommittedBytes} bytes count as uncommitted when all is committed`)
  for (const progress of role.progress.values()) {
    assert(progress.inflightBytes === 0 && progress.inflight.length === 0, 'nothing is in flight when all is quiet')
  }
}
