// The moves in which a disk is lost, restored, or named as a replacement by an operator (H28). Whether they are enabled
// depends on all members, so they are computed for each cluster state from a small view of each member.
import { assert } from '../../../src/base/assert.ts'
import { asDiskId } from '../../../src/base/ids.ts'
import { currentDisk, isVoter } from '../../../src/raft/voter-disks.ts'
import type { Member } from './member.ts'
import { allMembers } from './symmetry.ts'
import type { MemberEvent } from './turn.ts'

export interface DiskView {
  /** The number of the member's current disk, starting at 1. */
  readonly has: number
  readonly hasLost: boolean
  readonly counts: boolean
  readonly leads: boolean
  /** The disk numbers in this member's configuration: its own, the next member's and the last member's. */
  readonly currentDisk: readonly number[]
}

export function viewOf({ state, disk, lost }: Member): DiskView {
  return {
    has: numberOf(disk.diskId),
    hasLost: lost.length > 0,
    counts: isVoter(state),
    leads: state.role.kind === 'leader',
    currentDisk: allMembers.map((id) => numberOf(currentDisk(state, id))),
  }
}

/** `n2.1` is the first disk of n2. */
function numberOf(disk: string | null): number {
  return Number(disk?.split('.')[1])
}

/**
 * Returns the disk events enabled for one member. A disk may be lost only while the other members' disks are intact and
 * count toward quorums.
 */
export function diskEvents(views: readonly DiskView[], place: number): readonly MemberEvent[] {
  const view = at(views, place)
  const events: MemberEvent[] = []
  if (views.every((_, other) => other === place || isWhole(views, other))) {
    events.push({ kind: 'losesItsDisk' })
    if (view.hasLost) events.push({ kind: 'getsADiskBack' })
  }
  if (!view.leads) return events
  for (const distance of [1, 2]) {
    const { has, hasLost } = at(views, (place + distance) % 3)
    if (!hasLost || view.currentDisk[distance] === has) continue
    const member = at(allMembers, distance)
    events.push({ kind: 'replaces', member, diskId: asDiskId(`${member}.${has}`) })
  }
  return events
}

/** Whether the member's disk counts toward quorums and every member's configuration names it. */
function isWhole(views: readonly DiskView[], place: number): boolean {
  const { counts, has } = at(views, place)
  return counts && views.every((view, from) => view.currentDisk[(place - from + 3) % 3] === has)
}

function at<Each>(list: readonly Each[], place: number): Each {
  const each = list[place]
  assert(each !== undefined, `place ${place} exists`)
  return each
}
