// A partition group as the cluster stores it, and a worker's copy of its state. The group `orders` consists of locks:
//
// - `orders/partitions/<partition>`, held by the worker that runs the partition;
// - `orders/workers/<session>`, held by each member. Its metadata has the worker's maximum and a digest of its list.
//
// Workers with different lists cannot compute each other's shares. Each worker therefore balances only with the members
// that have its own list, and leaves alone the partitions that the other members hold.
import { createHash } from 'node:crypto'
import { invalid, mustBe } from '../shared/errors.ts'
import type { Holder } from '../shared/errors.ts'
import type { WatchEvent } from '../shared/event-types.ts'
import { checkLockName } from '../shared/options.ts'
import type { PartitionList } from '../shared/partition-types.ts'
import { assign } from './assignment.ts'

/** Every worker receives the events of all partitions, and recomputes the whole assignment when they change. */
const partitionsMax = 10_000
/** Leaves room in a lock name for a session ID. */
const nameBytesMax = 256

export interface Group {
  readonly name: string
  /** The partitions by the names of their locks, in the order of the caller's list. */
  readonly partitions: ReadonlyMap<string, number | string>
  /** The names of those locks, sorted, so that the order of a list does not matter. */
  readonly locks: readonly string[]
  readonly digest: string
}

/** Throws `invalid_option`. */
export function groupOf(name: string, list: PartitionList): Group {
  if (Buffer.byteLength(name) > nameBytesMax) throw mustBe('name', `at most ${nameBytesMax} bytes long`, name)
  const count = Array.isArray(list) ? list.length : Number.isInteger(list) ? Number(list) : 0
  if (count < 1 || count > partitionsMax)
    throw mustBe('partitions', `a whole number from 1 to ${partitionsMax}, or an array of that many names`, list)
  const partitions = new Map<string, number | string>()
  for (const partition of typeof list === 'number' ? Array(list).keys() : list) {
    if (typeof list !== 'number' && (typeof partition !== 'string' || partition === ''))
      throw mustBe('partitions', 'an array of non-empty strings', list)
    const lock = `${name}/partitions/${partition}`
    checkLockName(lock)
    if (partitions.has(lock)) throw invalid('partitions', `${JSON.stringify(partition)} is named twice`)
    partitions.set(lock, partition)
  }
  const locks = [...partitions.keys()].sort()
  return { name, partitions, locks, digest: createHash('sha256').update(locks.join('\n')).digest('hex').slice(0, 16) }
}

export function memberLockOf({ name }: Group, session: string): string {
  return `${name}/workers/${session}`
}

export function memberMetadataOf({ locks, digest }: Group, max: number | undefined): Record<string, unknown> {
  return { partitions: locks.length, digest, maxPartitions: max }
}

/** The holders of a group's locks, mirrored from its events. */
export class GroupState {
  readonly #group: Group
  readonly #members = new Map<string, Holder>()
  readonly #partitions = new Map<string, Holder>()
  #isSynced = false

  constructor(group: Group) {
    this.#group = group
  }

  /** Applies the events, and returns whether the assignment must be recomputed. */
  apply(events: readonly WatchEvent[]): boolean {
    let hasChanged = false
    for (const event of events) {
      if (event.type === 'reset') {
        this.#members.clear()
        this.#partitions.clear()
        this.#isSynced = false
      } else if (event.type === 'synced') {
        this.#isSynced = true
        hasChanged = true
      } else if ('holder' in event && event.holder.mode === 'exclusive') {
        const { lock, holder } = event
        const isMember = lock === memberLockOf(this.#group, holder.session ?? '')
        if (!isMember && !this.#group.partitions.has(lock)) continue
        const holders = isMember ? this.#members : this.#partitions
        if (event.endedBy === undefined) holders.set(lock, holder)
        else holders.delete(lock)
        hasChanged = true
      }
    }
    return hasChanged && this.#isSynced
  }

  /** The holders of the member locks, in the order in which they joined. */
  get members(): readonly Holder[] {
    return [...this.#members.values()].sort((a, b) => a.token - b.token)
  }

  /** The members whose list differs from this worker's. */
  get dissenters(): readonly Holder[] {
    return this.members.filter(({ metadata }) => metadata?.['digest'] !== this.#group.digest)
  }

  holderOf(lock: string): Holder | undefined {
    return this.#partitions.get(lock)
  }

  /**
   * Returns the locks that a member should hold. A partition whose holder is no member, such as a worker that is
   * leaving, is assigned as if it were free, so that its next worker is already queued when it is released.
   */
  assignedTo(session: string): ReadonlySet<string> {
    const dissenters = new Set(this.dissenters.map((holder) => holder.session))
    const members = new Map<string | null, { max: number; held: string[] }>()
    for (const { session: id, metadata } of this.members) {
      const max = metadata?.['maxPartitions']
      if (!dissenters.has(id))
        members.set(id, { max: Number.isSafeInteger(max) && Number(max) >= 1 ? Number(max) : Infinity, held: [] })
    }
    const excluded = new Set<string>()
    for (const [lock, holder] of [...this.#partitions].sort(([, a], [, b]) => a.token - b.token)) {
      if (dissenters.has(holder.session)) excluded.add(lock)
      else members.get(holder.session)?.held.push(lock)
    }
    const self = members.get(session)
    const locks = this.#group.locks.filter((lock) => !excluded.has(lock))
    return new Set(self && assign(locks, [...members.values()]).get(self))
  }
}
