// Shows partition groups to operators. The lock table does not know groups: they are a convention of the clients, which
// src/base/partition-groups.ts describes. These views read a group from the names and the metadata of its locks.
import { asLockName } from '../../base/ids.ts'
import type { LockName, SessionId, Token } from '../../base/ids.ts'
import {
  isUnresponsive,
  memberLockOf,
  parseMemberRecord,
  partitionPrefixOf,
  partitionsMax,
} from '../../base/partition-groups.ts'
import type { MemberRecord, PartitionState, WorkerState } from '../../base/partition-groups.ts'
import { isNameBefore, orderedName } from '../collections/byte-order.ts'
import { sortedFrom } from '../collections/ordered-set.ts'
import { isCooldown } from '../rules/holders.ts'
import { identityField, tokenOf } from '../rules/results.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import type { IdentityField } from '../state/outcome.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { isBeforePage, lockRange } from './queries.ts'
import { grantDetails } from './wait-details.ts'

/** The most sessions that are searched for groups, and the most locks that are read for one page of them. */
export const groupSearchMax = 100_000

export interface GroupSummary {
  readonly group: LockName
  readonly workerCount: number
  readonly partitionCount: number
  readonly notRunning: number
}

export interface WorkerView extends IdentityField {
  readonly session: SessionId
  readonly owner: string | null
  readonly state: WorkerState
  readonly joinedMs: number
  readonly held: number
  readonly listed: number
  readonly maxPartitions?: number
  readonly failing: readonly string[]
  readonly hung: readonly string[]
}

export interface PartitionView {
  readonly partition: string
  readonly state: PartitionState
  readonly holder:
    | ({ session: SessionId | null; owner: string | null; token: Token; heldMs: number } & IdentityField)
    | null
}

export interface GroupView extends GroupSummary {
  readonly listsDiffer: boolean
  readonly workers: readonly WorkerView[]
  /** Omits partitions that have no lock and whose names no member has published. */
  readonly partitions: readonly PartitionView[]
}

interface Member {
  readonly grant: Request
  readonly session: SessionId
  readonly record: MemberRecord
}

/** The groups that have a member, in byte order. A worker opens a session of its own, whose first lock is the member's. */
export function groupNames(
  state: LockState,
  { prefix, after }: { prefix: string; after: LockName | null },
): { readonly names: readonly LockName[]; readonly isPartial: boolean } {
  const names = new Set<string>()
  let searched = 0
  for (const session of sortedFrom(state.sessionsBySequence, () => false)) {
    if (++searched > groupSearchMax) break
    const [first] = session.requests.values()
    const suffix = memberLockOf('', session.id)
    if (first?.lock.name.endsWith(suffix) === true && liveHolder(state, first.lock) === first)
      names.add(first.lock.name.slice(0, -suffix.length))
  }
  names.delete('')
  const sorted = [...names]
    .filter((name) => name.startsWith(prefix))
    .map(orderedName)
    .sort((a, b) => (isNameBefore(a, b) ? -1 : 1))
  const isBefore = isBeforePage(prefix, after)
  return {
    names: sorted.filter((name) => !isBefore(name)).map(({ name }) => asLockName(name)),
    isPartial: searched > groupSearchMax,
  }
}

/** Summarizes the named groups, in order, until `limit` is reached or the search has read too many locks. */
export function summarizeGroups(state: LockState, names: readonly LockName[], limit: number): readonly GroupSummary[] {
  const summaries: GroupSummary[] = []
  let read = 0
  for (const name of names) {
    if (summaries.length >= limit || read >= groupSearchMax) break
    const { group, workerCount, partitionCount, notRunning } = viewGroup(state, name)
    summaries.push({ group, workerCount, partitionCount, notRunning })
    read += workerCount + partitionCount
  }
  return summaries
}

/** An unknown group is returned without workers, not as an error. */
export function viewGroup(state: LockState, group: LockName): GroupView {
  const members = membersOf(state, group)
  const prefix = partitionPrefixOf(group)
  // During a change of the list, the old and the new partitions may both be held.
  const { rows } = lockRange(state, { prefix, after: null, limit: 2 * partitionsMax })
  const locks = new Map(rows.map((lock) => [lock.name.slice(prefix.length), lock]))
  const closedRound = members.reduce((latest, { record }) => Math.max(latest, record.closedRound), 0)
  const workers = new Map(members.map((member) => [member.session, workerView(state, member, closedRound)]))
  const hung = new Set(members.flatMap(({ record }) => record.hung))
  const records = members.map(({ record }) => record)
  const partitions = [...partitionNames(records, [...locks.keys()])].map((partition) =>
    partitionView(state, { partition, lock: locks.get(partition), workers, hung }),
  )
  const partitionCount = records.reduce((most, { partitions }) => Math.max(most, partitions), partitions.length)
  return {
    group,
    workerCount: members.length,
    partitionCount,
    notRunning: partitionCount - partitions.filter((partition) => partition.state === 'running').length,
    listsDiffer: records.some(({ digest }) => digest !== records[0]?.digest),
    workers: [...workers.values()],
    partitions,
  }
}

function liveHolder(state: LockState, { holder }: Lock): Request | null {
  return holder === null || isCooldown(holder) || hasRequestEnded(holder, state.time) ? null : holder
}

/** The members, in the order in which they joined. */
function membersOf(state: LockState, group: LockName): readonly Member[] {
  const { rows } = lockRange(state, { prefix: memberLockOf(group, ''), after: null, limit: partitionsMax })
  return rows
    .flatMap((lock) => {
      const grant = liveHolder(state, lock)
      const session = grant?.session?.id
      if (grant === null || session === undefined || lock.name !== memberLockOf(group, session)) return []
      return [{ grant, session, record: parseMemberRecord(JSON.parse(grant.metadata ?? 'null')) }]
    })
    .sort((a, b) => tokenOf(a.grant) - tokenOf(b.grant))
}

/** The names that the members have published, followed by those of any other partitions that have a lock. */
function partitionNames(records: readonly MemberRecord[], locked: readonly string[]): ReadonlySet<string> {
  // A worker of release 0.3.0 does not say whether its partitions are numbered.
  const looksNumbered = locked.length > 0 && locked.every((name) => /^(?:0|[1-9]\d{0,3})$/.test(name))
  const numbered = records.filter(({ isNumbered, status }) => isNumbered || (status === undefined && looksNumbered))
  const length = numbered.reduce((most, { partitions }) => Math.max(most, partitions), 0)
  const published = new Map(records.map(({ digest, names }) => [digest, names]))
  return new Set([...Array.from({ length }, (_, index) => String(index)), ...[...published.values()].flat(), ...locked])
}

function workerView(state: LockState, { grant, session, record }: Member, closedRound: number): WorkerView {
  const { status = 'active', maxPartitions, failing, hung } = record
  const isAlive = !isUnresponsive(record, closedRound) && grantDetails(state, grant).alive !== false
  return {
    session,
    owner: grant.owner,
    ...identityField(grant.options.identity),
    state: isAlive ? status : 'unresponsive',
    joinedMs: state.time - grant.since,
    held: (grant.session?.requests.size ?? 1) - (grant.session?.waiting ?? 0) - 1,
    listed: record.partitions,
    ...(maxPartitions !== undefined && { maxPartitions }),
    failing,
    hung,
  }
}

interface PartitionFacts {
  readonly partition: string
  readonly lock: Lock | undefined
  readonly workers: ReadonlyMap<SessionId | null, WorkerView>
  readonly hung: ReadonlySet<string>
}

function partitionView(state: LockState, { partition, lock, workers, hung }: PartitionFacts): PartitionView {
  const grant = lock === undefined ? null : liveHolder(state, lock)
  if (grant === null) return { partition, state: hung.has(partition) ? 'hung' : 'unassigned', holder: null }
  const { owner, since, options } = grant
  const session = grant.session?.id ?? null
  const holder = {
    session,
    owner,
    token: tokenOf(grant),
    heldMs: state.time - since,
    ...identityField(options.identity),
  }
  const worker = workers.get(session)
  if (worker?.state === 'unresponsive') return { partition, state: 'unresponsive', holder }
  if (worker?.failing.includes(partition) === true) return { partition, state: 'failing', holder }
  const next = grant.lock.queue.at(0)
  const isWanted = next !== undefined && workers.has(next.session?.id ?? null)
  const isStopping = worker === undefined || isWanted || grantDetails(state, grant).revoked === true
  return { partition, state: isStopping ? 'stopping' : 'running', holder }
}
