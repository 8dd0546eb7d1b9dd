// Disks that are lost, come back, or are named as replacements by an operator (H28). Whether that is allowed depends on
// all members, so it is decided in every state, from the few facts that matter.
import { assert } from '../../src/base/assert.ts'
import { asDiskId } from '../../src/base/ids.ts'
import { currentDisk, isVoter } from '../../src/raft/members.ts'
import type { Member } from './member.ts'
import { everybody } from './names.ts'
import type { MemberEvent } from './turn.ts'

export interface DiskView {
  /** The number of its present disk, from 1. */
  readonly has: number
  readonly hasLost: boolean
  readonly counts: boolean
  readonly leads: boolean
  /** The disks that are in force according to its log: of itself, of the next member and of the last. */
  readonly currentDisk: readonly number[]
}

export function viewOf({ state, disk, lost }: Member): DiskView {
  return {
    has: numberOf(disk.diskId),
    hasLost: lost.length > 0,
    counts: isVoter(state),
    leads: state.role.kind === 'leader',
    currentDisk: everybody.map((id) => numberOf(currentDisk(state, id))),
  }
}

/** `n2.1` is the first disk of n2. */
function numberOf(disk: string | null): number {
  return Number(disk?.split('.')[1])
}

/**
 * What can happen at `place`. A cluster may lose one disk for ever, and another one only after all disks count again.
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
    const member = at(everybody, distance)
    events.push({ kind: 'replaces', member, diskId: asDiskId(`${member}.${has}`) })
  }
  return events
}

/** Its disk counts, and every log says so. */
function isWhole(views: readonly DiskView[], place: number): boolean {
  const { counts, has } = at(views, place)
  return counts && views.every((view, from) => view.currentDisk[(place - from + 3) % 3] === has)
}

function at<Each>(list: readonly Each[], place: number): Each {
  const each = list[place]
  assert(each !== undefined, `place ${place} exists`)
  return each
}
