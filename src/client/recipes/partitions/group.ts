// A worker's list of partitions, and its copy of the group's state.
import { memberLockOf, parseMemberRecord, partitionPrefixOf } from '../../../base/partition-groups.ts'
import { lotOf, parseGroup } from '../../../scheduling/partitions/group.ts'
import type { Group, ListChecks, Member, Snapshot } from '../../../scheduling/partitions/group.ts'
import { invalid, mustBe } from '../../types/errors.ts'
import type { Holder } from '../../types/status.ts'
import type { HolderEvent, WaiterEvent, WatchEvent } from '../../types/events.ts'
import { checkLockName } from '../../settings/options.ts'
import type { PartitionList } from '../../types/partitions.ts'

const checks: ListChecks = { invalid, mustBe, checkLockName }

/** Throws `invalid_option`. */
export function groupOf(name: string, list: PartitionList): Group {
  return parseGroup(name, list, checks)
}

/** The members, holders and waiters of a group, mirrored from its events. */
export class GroupState implements Snapshot {
  isSynced = false
  /** It is kept when the member that ended the roll call leaves. */
  closedRound = 0
  readonly holders = new Map<string, Holder>()
  readonly queues = new Map<string, Map<number, string | null>>()
  readonly #name: string
  readonly #members = new Map<string, Member>()

  constructor(name: string) {
    this.#name = name
  }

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
    const lot = this.#members.get(session)?.lot ?? lotOf(lock)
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
