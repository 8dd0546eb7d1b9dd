// Shows partition groups to operators. Groups are a convention of the clients, which src/base/partition-groups.ts
// describes, so these views read a group from the names and the metadata of its locks. Of a group without workers, the
// lock table knows only the size.
import type { WithheldBy } from '../../base/enums.ts'
import { asLockName } from '../../base/ids.ts'
import type { LockName, SessionId, Token } from '../../base/ids.ts'
import {
  anyPartitionOf,
  causesOf,
  groupOfMemberLock,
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
import { hasRequestEnded, isUnclaimed } from '../state/deadlines.ts'
import type { IdentityField } from '../state/outcome.ts'
import { pauseOf, pauseView } from '../state/pauses.ts'
import type { PauseView } from '../state/pauses.ts'
import { compareScopes, overlaps } from '../state/scopes.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { isBeforePage, lockRange } from './queries.ts'
import { grantDetails } from './wait-details.ts'
import { whyWithheld } from './withheld.ts'

/** The most sessions that are searched for groups, and the most locks that are read for one page of them. */
export const groupSearchMax = 100_000

export interface GroupSummary {
  readonly group: LockName
  readonly workerCount: number
  readonly partitionCount: number
  /** A pause does not stop a holder, so this includes the paused partitions whose work still runs. */
  readonly running: number
  /** This count raises an alert, so it omits the paused partitions. */
  readonly notRunning: number
  readonly paused?: number
  /** The paused partitions that still have a holder, or whose work hangs. */
  readonly stillRunning?: number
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
  readonly unnamedFailing?: number
  readonly cause?: string
  readonly hung: readonly string[]
}

export interface PartitionView {
  readonly partition: string
  readonly state: PartitionState
  /** The state that `paused` hides. */
  readonly actualState?: PartitionState
  readonly withheldBy?: WithheldBy
  readonly cause?: string
  readonly holder: PartitionHolder | null
}

interface PartitionHolder extends IdentityField {
  readonly session: SessionId | null
  readonly owner: string | null
  readonly token: Token
  readonly heldMs: number
  /** Only for a revoked grant: the time until its lease expires. */
  readonly revokedEndsInMs?: number
}

export interface GroupView extends GroupSummary {
  readonly listsDiffer: boolean
  readonly pauses: readonly PauseView[]
  readonly workers: readonly WorkerView[]
  /** Omits partitions that have no lock and whose names no member has published. */
  readonly partitions: readonly PartitionView[]
}

interface Member {
  readonly grant: Request
  readonly session: SessionId
  readonly record: MemberRecord
  readonly causes: ReadonlyMap<string, string>
  readonly isAlive: boolean
}

/**
 * The groups that have a member or are remembered, in byte order. A worker opens a session of its own, whose first lock
 * is the member's.
 */
export function groupNames(
  state: LockState,
  { prefix, after }: { prefix: string; after: LockName | null },
): { readonly names: readonly LockName[]; readonly withWorkers: ReadonlySet<string>; readonly isPartial: boolean } {
  const withWorkers = new Set<string>()
  let searched = 0
  for (const session of sortedFrom(state.sessionsBySequence, () => false)) {
    if (++searched > groupSearchMax) break
    const [first] = session.requests.values()
    if (first === undefined) continue
    const group = groupOfMemberLock(first.lock.name, session.id)
    if (group !== null && liveHolder(state, first.lock) === first) withWorkers.add(group)
  }
  const sorted = [...new Set([...state.groups.byName.keys(), ...withWorkers])]
    .filter((name) => name.startsWith(prefix))
    .map(orderedName)
    .sort((a, b) => (isNameBefore(a, b) ? -1 : 1))
  const isBefore = isBeforePage(prefix, after)
  return {
    names: sorted.filter((name) => !isBefore(name)).map(({ name }) => asLockName(name)),
    withWorkers,
    isPartial: searched > groupSearchMax,
  }
}

/** Summarizes the named groups, in order, until `limit` is reached or the search has read too many locks. */
export function summarizeGroups(state: LockState, names: readonly LockName[], limit: number): readonly GroupSummary[] {
  const summaries: GroupSummary[] = []
  let read = 0
  for (const name of names) {
    if (summaries.length >= limit || read >= groupSearchMax) break
    const { group, workerCount, partitionCount, running, notRunning, paused, stillRunning } = viewGroup(state, name)
    const ofPause = { ...(paused !== undefined && { paused }), ...(stillRunning !== undefined && { stillRunning }) }
    summaries.push({ group, workerCount, partitionCount, running, notRunning, ...ofPause })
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
  const bySession = new Map(members.map((member) => [member.session, member]))
  const hung = new Set(members.flatMap(({ record }) => record.hung))
  const records = members.map(({ record }) => record)
  const actual = [...partitionNames(records, [...locks.keys()])].map((partition) =>
    partitionView(state, { partition, lock: locks.get(partition), members: bySession, hung }),
  )
  const partitions = actual.map((view) => withReason(view, whyWithheld(state, asLockName(prefix + view.partition))))
  const sizes = members.length > 0 ? records : [state.groups.byName.get(group) ?? { partitions: 0 }]
  const partitionCount = sizes.reduce((most, { partitions }) => Math.max(most, partitions), partitions.length)
  const running = runningCounts(actual, members)
  // A pause of the whole prefix also covers the partitions whose names are unknown.
  const paused =
    pauseOf(state, anyPartitionOf(group)) === null
      ? partitions.filter((each) => each.state === 'paused').length
      : partitionCount
  const stillRunning = partitions.filter(({ actualState = 'unassigned' }) => actualState !== 'unassigned').length
  const pauses = state.pauses.filter((pause) => overlaps(pause, { name: prefix, isPrefix: true }))
  return {
    group,
    workerCount: members.length,
    partitionCount,
    running: total(running),
    notRunning: partitionCount - paused - total(runningCounts(partitions, members)),
    ...(paused > 0 && { paused }),
    ...(stillRunning > 0 && { stillRunning }),
    pauses: pauses.sort(compareScopes).map((pause) => pauseView(state, pause)),
    listsDiffer: records.some(({ digest }) => digest !== records[0]?.digest),
    workers: members.map((member) => workerView(state, member, running.get(member.session) ?? 0)),
    partitions,
  }
}

function withReason(view: PartitionView, withheldBy: WithheldBy | null): PartitionView {
  if (withheldBy === null) return view
  return { ...view, withheldBy, ...(withheldBy === 'pause' && { state: 'paused', actualState: view.state }) }
}

function total(counts: ReadonlyMap<unknown, number>): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0)
}

/** The number of partitions that each member runs. */
function runningCounts(
  partitions: readonly PartitionView[],
  members: readonly Member[],
): ReadonlyMap<SessionId | null, number> {
  const counts = new Map<SessionId | null, number>()
  for (const { state, holder } of partitions)
    if (state === 'running' && holder !== null) counts.set(holder.session, (counts.get(holder.session) ?? 0) + 1)
  for (const { session, record } of members)
    counts.set(session, Math.max(0, (counts.get(session) ?? 0) - record.unnamedFailing))
  return counts
}

export function liveHolder(state: LockState, { holder }: Lock): Request | null {
  return holder === null || isCooldown(holder) || hasRequestEnded(holder, state.time) ? null : holder
}

/** The members, in the order in which they joined. */
function membersOf(state: LockState, group: LockName): readonly Member[] {
  const { rows } = lockRange(state, { prefix: memberLockOf(group, ''), after: null, limit: partitionsMax })
  const members = rows
    .flatMap((lock) => {
      const grant = liveHolder(state, lock)
      const session = grant?.session?.id
      if (grant === null || session === undefined || lock.name !== memberLockOf(group, session)) return []
      return [{ grant, session, record: parseMemberRecord(JSON.parse(grant.metadata ?? 'null')) }]
    })
    .sort((a, b) => tokenOf(a.grant) - tokenOf(b.grant))
  const closedRound = members.reduce((latest, { record }) => Math.max(latest, record.closedRound), 0)
  return members.map(({ grant, session, record }) => {
    const isAlive = !isUnresponsive(record, closedRound) && grantDetails(state, grant).alive !== false
    return { grant, session, record, causes: causesOf(record), isAlive }
  })
}

/** The names that the members have published, followed by those of any other partitions that have a lock. */
function partitionNames(records: readonly MemberRecord[], locked: readonly string[]): ReadonlySet<string> {
  const numbered = records.filter(({ isNumbered }) => isNumbered)
  const length = numbered.reduce((most, { partitions }) => Math.max(most, partitions), 0)
  const published = new Map(records.map(({ digest, names }) => [digest, names]))
  return new Set([...Array.from({ length }, (_, index) => String(index)), ...[...published.values()].flat(), ...locked])
}

function workerView(state: LockState, member: Member, runningCount: number): WorkerView {
  const { grant, session, record, causes, isAlive } = member
  const { status = 'active', maxPartitions, failing, unnamedFailing, hung } = record
  // A partition that fails on every worker says nothing about a worker that runs others.
  const health = status === 'standby' && hung.length === 0 && runningCount > 0 ? 'active' : status
  const [cause] = causes.values()
  return {
    session,
    owner: grant.owner,
    ...identityField(grant.options.identity),
    state: isAlive ? health : 'unresponsive',
    joinedMs: state.time - grant.since,
    held: (grant.session?.requests.size ?? 1) - (grant.session?.waiting ?? 0) - 1,
    listed: record.partitions,
    ...(maxPartitions !== undefined && { maxPartitions }),
    failing,
    ...(unnamedFailing > 0 && { unnamedFailing }),
    ...(cause !== undefined && { cause }),
    hung,
  }
}

interface PartitionFacts {
  readonly partition: string
  readonly lock: Lock | undefined
  readonly members: ReadonlyMap<SessionId | null, Member>
  readonly hung: ReadonlySet<string>
}

function partitionView(state: LockState, { partition, lock, members, hung }: PartitionFacts): PartitionView {
  const grant = lock === undefined ? null : liveHolder(state, lock)
  if (grant === null || isUnclaimed(state, grant))
    return { partition, state: hung.has(partition) ? 'hung' : 'unassigned', holder: null }
  const { owner, since, options } = grant
  const session = grant.session?.id ?? null
  const { revoked = false, expiresInMs } = grantDetails(state, grant)
  const holder = {
    session,
    owner,
    token: tokenOf(grant),
    heldMs: state.time - since,
    ...(revoked && { revokedEndsInMs: expiresInMs }),
    ...identityField(options.identity),
  }
  const member = members.get(session)
  if (member?.isAlive === false) return { partition, state: 'unresponsive', holder }
  if (member?.record.failing.includes(partition) === true) {
    const cause = member.causes.get(partition)
    return { partition, state: 'failing', ...(cause !== undefined && { cause }), holder }
  }
  const next = grant.lock.queue.at(0)
  const isWanted =
    next !== undefined && members.has(next.session?.id ?? null) && pauseOf(state, grant.lock.name) === null
  const isStopping = member === undefined || isWanted || revoked
  return { partition, state: isStopping ? 'stopping' : 'running', holder }
}
