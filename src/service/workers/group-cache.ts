// Turns the locks of a group into the input of its plan. The heartbeats of a settled group all see the same state, so they
// share one snapshot and one plan. The cache never changes a result.
import { formatRule, isLockName } from '../../api/formats.ts'
import { limits } from '../../api/limits.ts'
import { parseMemberRecord, partitionPrefixOf } from '../../base/partition-groups.ts'
import type { Request } from '../../lockfsm/state/state.ts'
import { groupRequests } from '../../lockfsm/views/workers.ts'
import type { GroupRequests } from '../../lockfsm/views/workers.ts'
import type { ServedReplica } from '../../node/node-interface.ts'
import { lotOf, parseGroup } from '../../scheduling/partitions/group.ts'
import type { Group, Member, Snapshot } from '../../scheduling/partitions/group.ts'
import { outlookOf } from '../../scheduling/partitions/member.ts'
import type { Outlook } from '../../scheduling/partitions/member.ts'
import { InvalidRequest, shorten } from '../core/rejections.ts'

/** The most partitions and requests that are cached, which take about 20 MB. */
const sizeMax = 100_000
/** The size of an entry apart from those. */
const entrySize = 20

export interface GroupReading {
  readonly group: Group
  readonly state: Snapshot
  readonly outlook: () => Outlook
}

interface Entry extends GroupReading {
  readonly requests: GroupRequests
  readonly size: number
  /** When the lock table was last found to match. */
  appliedIndex: number
}

export class GroupCache {
  readonly #entries = new Map<string, Entry>()
  readonly #members = new WeakMap<Request, { readonly metadata: string | null; readonly member: Member }>()
  #size = 0

  /** Throws InvalidRequest if the name or the list is not valid. */
  read(
    { table, appliedIndex }: Pick<ServedReplica, 'table' | 'appliedIndex'>,
    name: string,
    list: number | readonly string[],
  ): GroupReading {
    const key = JSON.stringify([name, list])
    const known = this.#entries.get(key)
    // Renewals are batched, so many heartbeats see the same entry. This saves 40% of their time in a large group.
    if (known?.appliedIndex === appliedIndex) return known
    const group = known?.group ?? checkedGroup(name, list)
    const requests = groupRequests(table, name)
    const members = requests.members.map((grant) => this.#memberOf(grant)).sort((a, b) => a.token - b.token)
    const isCurrent =
      known !== undefined &&
      areSame(members, known.state.members) &&
      areSame(requests.holders, known.requests.holders) &&
      areSame(requests.waiters, known.requests.waiters)
    if (isCurrent) return Object.assign(known, { appliedIndex })
    const state = snapshotOf(name, members, requests)
    let outlook: Outlook | undefined
    const size = entrySize + key.length / 50 + group.names.length + Object.values(requests).flat().length
    const entry = { group, state, outlook: () => (outlook ??= outlookOf(group, state)), requests, size, appliedIndex }
    this.#store(key, entry)
    return entry
  }

  #store(key: string, entry: Entry): void {
    this.#size += entry.size - (this.#entries.get(key)?.size ?? 0)
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    for (const [oldest, { size }] of this.#entries) {
      if (this.#size <= sizeMax) break
      this.#entries.delete(oldest)
      this.#size -= size
    }
  }

  /** Returns the same object for as long as the member's record does not change. */
  #memberOf(grant: Request): Member {
    const { metadata, owner, token, session, lock } = grant
    const known = this.#members.get(grant)
    if (known?.metadata === metadata) return known.member
    const record = parseMemberRecord(JSON.parse(metadata ?? 'null'))
    const member = { session: session?.id ?? '', owner, token: token ?? 0, lot: lotOf(lock.name), ...record }
    this.#members.set(grant, { metadata, member })
    return member
  }
}

function areSame<Item>(a: readonly Item[], b: readonly Item[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index])
}

function snapshotOf(group: string, members: readonly Member[], requests: GroupRequests): Snapshot {
  const partitionOf = ({ lock }: Request): string => lock.name.slice(partitionPrefixOf(group).length)
  const holders = new Map(
    requests.holders.map((grant) => [
      partitionOf(grant),
      { session: grant.session?.id ?? null, token: grant.token ?? 0 },
    ]),
  )
  const queues = new Map<string, Map<number, string | null>>()
  for (const waiter of requests.waiters) {
    const queue = queues.get(partitionOf(waiter)) ?? new Map<number, string | null>()
    queues.set(partitionOf(waiter), queue.set(waiter.sequence, waiter.session?.id ?? null))
  }
  return { members, holders, queues, closedRound: Math.max(0, ...members.map(({ closedRound }) => closedRound)) }
}

function checkedGroup(name: string, list: number | readonly string[]): Group {
  if (typeof list !== 'number' && Buffer.byteLength(list.join('')) > limits.heartbeatNamesBytesMax)
    throw new InvalidRequest('names', `must have at most ${limits.heartbeatNamesBytesMax} bytes in all`)
  const fields = { name: 'group', partitions: 'names' } as const
  return parseGroup(name, list, {
    invalid: (setting, rule) => new InvalidRequest(fields[setting], rule),
    mustBe: (setting, rule) => new InvalidRequest(fields[setting], `must be ${rule}`),
    checkLockName: (lock) => {
      if (isLockName(lock)) return
      throw new InvalidRequest('names', `the lock name ${shorten(JSON.stringify(lock))} ${formatRule('lock-name')}`)
    },
  })
}
