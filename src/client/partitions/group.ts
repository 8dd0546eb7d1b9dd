// A worker's list of partitions, and its copy of the group's state. src/base/partition-groups.ts describes the locks
// that make up a group.
import { createHash } from 'node:crypto'
import { memberLockOf, parseMemberRecord, partitionPrefixOf, partitionsMax } from '../../base/partition-groups.ts'
import type { MemberRecord } from '../../base/partition-groups.ts'
import { invalid, mustBe } from '../shared/errors.ts'
import type { Holder } from '../shared/status-types.ts'
import type { HolderEvent, WaiterEvent, WatchEvent } from '../shared/event-types.ts'
import { checkLockName } from '../shared/options.ts'
import type { PartitionList } from '../shared/partition-types.ts'

/** Leaves room in a lock name for a session ID. */
const nameBytesMax = 256

export interface Group {
  readonly name: string
  /** The caller's partitions by their names, in the order of the caller's list. */
  readonly partitions: ReadonlyMap<string, number | string>
  /** The names, sorted, so that the order of a list does not matter. */
  readonly names: readonly string[]
  readonly isNumbered: boolean
  readonly digest: string
}

/** Throws `invalid_option`. */
export function groupOf(name: string, list: PartitionList): Group {
  if (Buffer.byteLength(name) > nameBytesMax) throw mustBe('name', `at most ${nameBytesMax} bytes long`, name)
  const count = Array.isArray(list) ? list.length : Number.isInteger(list) ? Number(list) : 0
  if (count < 1 || count > partitionsMax)
    throw mustBe('partitions', `a whole number from 1 to ${partitionsMax}, or an array of that many names`, list)
  const prefix = partitionPrefixOf(name)
  const isNumbered = typeof list === 'number'
  const partitions = new Map<string, number | string>()
  for (const partition of isNumbered ? Array(list).keys() : list) {
    if (!isNumbered && (typeof partition !== 'string' || partition === ''))
      throw mustBe('partitions', 'an array of non-empty strings', list)
    checkLockName(prefix + partition)
    if (partitions.has(String(partition))) throw invalid('partitions', `${JSON.stringify(partition)} is named twice`)
    partitions.set(String(partition), partition)
  }
  const names = [...partitions.keys()].sort()
  const digest = hashOf(names.map((partition) => prefix + partition).join('\n')).slice(0, 16)
  return { name, partitions, names, isNumbered, digest }
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

export interface Member extends MemberRecord {
  readonly session: string
  readonly owner: string | null
  /** The token of the member lock, which orders the members by the time at which they joined. */
  readonly token: number
  /** A pseudorandom number on which all workers agree. */
  readonly lot: number
}

/** The members, holders and waiters of a group, mirrored from its events. */
export class GroupState {
  isSynced = false
  /** The latest roll call that is known to have ended. It is kept when the member that ended it leaves. */
  closedRound = 0
  /** The holder of each partition, including partitions that are not in this worker's list. */
  readonly holders = new Map<string, Holder>()
  /** For each partition with a queue, the sessions of the waiters by their sequence numbers. */
  readonly queues = new Map<string, Map<number, string | null>>()
  readonly #name: string
  readonly #members = new Map<string, Member>()

  constructor(name: string) {
    this.#name = name
  }

  /** The members, in the order in which they joined. */
  get members(): readonly Member[] {
    return [...this.#members.values()].sort((a, b) => a.token - b.token)
  }

  memberOf(session: string): Member | undefined {
    return this.#members.get(session)
  }

  apply(events: readonly WatchEvent[]): void {
    const prefix = partitionPrefixOf(this.#name)
    for (const event of events) {
      if (!('lock' in event)) {
        this.isSynced = event.type === 'synced'
        if (!this.isSynced) for (const map of [this.#members, this.holders, this.queues]) map.clear()
      } else if ('holder' in event && event.lock === memberLockOf(this.#name, event.holder.session ?? ''))
        this.#applyToMember(event)
      else if (event.lock.startsWith(prefix)) this.#applyToPartition(event.lock.slice(prefix.length), event)
    }
  }

  #applyToMember({ lock, holder, endedBy }: HolderEvent): void {
    const { session, owner, token, mode, metadata } = holder
    if (session === null || mode !== 'exclusive') return
    if (endedBy !== undefined) return void this.#members.delete(session)
    const record = parseMemberRecord(metadata)
    const lot = this.#members.get(session)?.lot ?? Number.parseInt(hashOf(lock).slice(0, 8), 16)
    this.#members.set(session, { session, owner, token, lot, ...record })
    this.closedRound = Math.max(this.closedRound, record.closedRound)
  }

  #applyToPartition(partition: string, event: HolderEvent | WaiterEvent): void {
    const queue = this.queues.get(partition) ?? new Map<number, string | null>()
    if ('holder' in event) {
      queue.delete(event.holder.sequence)
      if (event.endedBy === undefined && event.holder.mode === 'exclusive') this.holders.set(partition, event.holder)
      else this.holders.delete(partition)
    } else if (event.type === 'left') queue.delete(event.waiter.sequence)
    else queue.set(event.waiter.sequence, event.waiter.session)
    if (queue.size > 0) this.queues.set(partition, queue)
    else this.queues.delete(partition)
  }
}
