// Stores the partition groups that have had workers (rules/groups.ts).
import type { LockName, Sequence } from '../../base/ids.ts'
import { addOrdered, createOrderedSet, deleteOrdered } from '../collections/ordered-set.ts'
import type { GroupRecord } from './record-types.ts'
import type { LockState } from './state.ts'
import { countGroup } from './usage.ts'

const isOlder = (a: { sequence: Sequence }, b: { sequence: Sequence }): boolean => a.sequence < b.sequence

/** Indexes a record that is new or loaded from a checkpoint. */
export function addGroup(state: LockState, group: GroupRecord): void {
  const { byName, byIdentity } = state.groups
  const owned = byIdentity.getOrInsertComputed(group.identity, () => createOrderedSet<GroupRecord>(isOlder))
  addOrdered(owned, group)
  byName.set(group.name, group)
  countGroup(state, group, 1)
}

export function deleteGroup(state: LockState, name: LockName): void {
  const { groups, changes } = state
  const group = groups.byName.get(name)
  const owned = group && groups.byIdentity.get(group.identity)
  if (group === undefined || owned === undefined) return
  deleteOrdered(owned, group)
  if (owned.size === 0) groups.byIdentity.delete(group.identity)
  groups.byName.delete(name)
  countGroup(state, group, -1)
  if (!changes.runs.delete(group)) changes.forgottenRuns.push(group)
}
