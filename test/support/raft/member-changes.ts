import type { MemberChange } from '../../../src/raft/input.ts'
import { currentDisk } from '../../../src/raft/members.ts'
import { give } from './world.ts'
import { keepsQuorum } from './disk-losses.ts'
import type { Member, World } from './world.ts'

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
