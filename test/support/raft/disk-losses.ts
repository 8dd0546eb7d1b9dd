// Which disks a world of Raft cores may lose and still recover, and the operator who has lost disks replaced
// (DESIGN 6, "Coming back after a wipe").
import type { DiskId, NodeId } from '../../../src/base/ids.ts'
import { isFromVoter } from '../../../src/raft/members.ts'
import { votersAfter } from './log-image.ts'
import { give } from './world.ts'
import type { Member, World } from './world.ts'

/**
 * A cluster can lose only a minority of its disks at a time, and no more until the new ones are voters. A member that
 * cannot lead is taken for lost, too.
 */
export function mayLose(world: World, member: Member): boolean {
  return world.members.every(({ state, log }) =>
    [state.commitIndex, state.log.lastIndex].every((end) => {
      const voters = votersAfter(log.entries.slice(0, end), world.history.founders).map(({ id }) => id)
      return isBearable(world, voters, member)
    }),
  )
}

/** Whether these voters are a majority without the disks that are lost, and without that of `also`. */
export function isBearable(world: World, voters: readonly NodeId[], also: Member | null): boolean {
  const lost = world.members.filter(
    (each) => voters.includes(each.id) && (each === also || !isWhole(world, each) || each.disk.checkpoint === null),
  )
  return lost.length <= (voters.length - 1) / 2
}

/**
 * Every member accepts it as a voter, nobody has asked to replace its disk, and it could lead. That the logs name its
 * disk is not enough: a former disk that was named again is no voter before it has stored the entry that says so.
 */
export function isWhole(world: World, { id, state, disk }: Member): boolean {
  const isAccepted = world.members.every(
    (each) => !each.state.members.includes(id) || isFromVoter(each.state, id, state.voterProof),
  )
  return isAccepted && state.hasState && !isGivenUp(world, id, disk.diskId)
}

/**
 * Whether a stalled leader will find a request to replace this disk. An operator who asks for that says that the disk
 * will not come back (DESIGN 6), so the cluster may lose no other disk in its place.
 */
function isGivenUp(world: World, member: NodeId, diskId: DiskId): boolean {
  return world.members.some(({ inbox }) =>
    inbox.some((each) => each.kind === 'replaceMember' && each.member === member && each.diskId !== diskId),
  )
}

/** Plays the operator who reads on the console which disk the member has now. */
export function replaceWiped(world: World, leader: Member, { id, disk }: Member): void {
  if (disk.lost.length > 0) give(world, leader, { kind: 'replaceMember', member: id, diskId: disk.diskId })
}
