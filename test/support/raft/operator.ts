// Simulates the operator of a world of Raft cores, who replaces lost disks and changes members, and decides which disks
// the world may lose and still recover (DESIGN 6, "Coming back after a wipe").
import type { MemberChange } from '../../../src/raft/input.ts'
import { currentDisk, isFromVoter } from '../../../src/raft/voter-disks.ts'
import type { DiskId, NodeId } from '../../../src/base/ids.ts'
import { votersAfter } from './log-image.ts'
import { give } from './world.ts'
import type { Member, World } from './world.ts'

/**
 * Whether `member` may lose its disk. Only a minority of disks may be lost until their replacements are voters. A
 * member that cannot lead counts as lost too.
 */
export function mayLose(world: World, member: Member): boolean {
  return world.members.every(({ state, log }) =>
    [state.commitIndex, state.log.lastIndex].every((end) => {
      const voters = votersAfter(log.entries.slice(0, end), world.history.initialMembers).map(({ id }) => id)
      return keepsQuorum(world, voters, member)
    }),
  )
}

/** Whether these voters are a majority without the disks that are lost, and without that of `also`. */
export function keepsQuorum(world: World, voters: readonly NodeId[], also: Member | null): boolean {
  const lost = world.members.filter(
    (each) =>
      voters.includes(each.id) && (each === also || !isHealthyVoter(world, each) || each.disk.checkpoint === null),
  )
  return lost.length <= (voters.length - 1) / 2
}

/**
 * Whether every member accepts this one as a voter, no replacement of its disk is pending, and it could lead. Being
 * named in the logs is not enough: a reinstated disk is not a voter until it has stored the reinstating entry.
 */
export function isHealthyVoter(world: World, { id, state, disk }: Member): boolean {
  const isAccepted = world.members.every(
    (each) => !each.state.members.includes(id) || isFromVoter(each.state, id, state.voterProof),
  )
  return isAccepted && state.hasState && !hasPendingReplacement(world, id, disk.diskId)
}

/**
 * Whether a stalled leader has a queued request to replace this disk. Such a request declares the disk lost for good
 * (DESIGN 6), so it counts against the number of disks that the cluster may lose.
 */
function hasPendingReplacement(world: World, member: NodeId, diskId: DiskId): boolean {
  return world.members.some(({ inbox }) =>
    inbox.some((each) => each.kind === 'replaceMember' && each.member === member && each.diskId !== diskId),
  )
}

/** Simulates an operator who asks the leader to accept the member's present disk. */
export function replaceWiped(world: World, leader: Member, { id, disk }: Member): void {
  if (disk.lost.length > 0) give(world, leader, { kind: 'replaceMember', member: id, diskId: disk.diskId })
}

/** Asks `leader` for a change of `member`. An added member joins with its present disk, empty or not. */
export function askForChange(world: World, leader: Member, kind: MemberChange['kind'], { id, disk }: Member): void {
  const diskId = currentDisk(leader.state, id) ?? disk.diskId
  give(world, leader, {
    kind: 'changeMembers',
    change: { kind, member: id, diskId, address: id },
    addresses: new Map(),
  })
}

/** Moves `member` one step through the cycle add, promote, remove, provided that lost disks stay a minority. */
export function changeIfAllowed(world: World, leader: Member, member: Member): void {
  const { members, voters } = leader.state
  if (leader.isStalled) return
  if (!members.includes(member.id)) return askForChange(world, leader, 'add', member)
  const votes = voters.includes(member.id)
  const after = votes ? voters.filter((id) => id !== member.id) : [...voters, member.id]
  if (keepsQuorum(world, after, null)) askForChange(world, leader, votes ? 'remove' : 'promote', member)
}
