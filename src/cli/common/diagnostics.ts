// The reads that only operators need: partition groups, suspected deadlocks, and the recent events and the pauses of a lock.
import type { Static } from 'typebox'
import type * as api from '../../api/index.ts'
import { isInScope, scopeOfPause } from '../../base/name-scope.ts'
import { describePause } from '../../base/pause-text.ts'
import {
  acceptingApiType,
  checkLockName,
  isBoolean,
  isCount,
  isHoldfastError,
  isPause,
  isString,
  listOf,
  orAbsent,
  orNull,
  shapeOf,
} from '../../client/internal.ts'
import type { Checked, Pause, ReadOptions } from '../../client/internal.ts'
import type { Cluster, PageRequest } from './connection.ts'
import { Failure } from './failures.ts'
import { printable } from '../output/table.ts'

/** The options of a read that only adds a hint, and so must not delay the command for long. */
export const hint = { timeoutMs: 2000 }

const party = { owner: orNull(isString), session: orNull(isString), identity: orAbsent(isString) }
const isParty = shapeOf(party)
const summary = {
  group: isString,
  workerCount: isCount,
  partitionCount: isCount,
  running: isCount,
  notRunning: isCount,
  paused: orAbsent(isCount),
  stillRunning: orAbsent(isCount),
}

const isGroupsView = acceptingApiType<Static<typeof api.GroupsView>>()(
  shapeOf({ groups: listOf(shapeOf(summary)), isPartial: isBoolean, cursor: orNull(isString) }),
)

const isWorker = shapeOf({
  ...party,
  state: isString,
  joinedMs: isCount,
  held: isCount,
  listed: isCount,
  maxPartitions: orAbsent(isCount),
  failing: listOf(isString),
  unnamedFailing: orAbsent(isCount),
  cause: orAbsent(isString),
  hung: listOf(isString),
})
const isPartition = shapeOf({
  partition: isString,
  state: isString,
  actualState: orAbsent(isString),
  withheldBy: orAbsent(isString),
  cause: orAbsent(isString),
  holder: orNull(shapeOf({ ...party, token: isCount, heldMs: isCount, revokedEndsInMs: orAbsent(isCount) })),
})
const isGroupView = acceptingApiType<Static<typeof api.GroupView>>()(
  shapeOf({
    ...summary,
    listsDiffer: isBoolean,
    pauses: orAbsent(listOf(isPause)),
    workers: listOf(isWorker),
    partitions: listOf(isPartition),
  }),
)

const isWait = shapeOf({
  waiter: isParty,
  lock: isString,
  waitedMs: isCount,
  holder: shapeOf({ ...party, token: isCount }),
})
const isDeadlocksView = acceptingApiType<Static<typeof api.DeadlocksView>>()(
  shapeOf({ deadlocks: listOf(shapeOf({ waits: listOf(isWait) })), isPartial: isBoolean }),
)

const isPastEvent = shapeOf({
  agoMs: isCount,
  type: isString,
  holder: orAbsent(shapeOf({ ...party, token: isCount })),
  waiter: orAbsent(isParty),
  endedBy: orAbsent(isString),
  reason: orAbsent(isString),
  forced: orAbsent(isBoolean),
})
const isHistoryView = acceptingApiType<Static<typeof api.LastEvents>>()(
  shapeOf({ events: listOf(isPastEvent), cursor: orAbsent(orNull(isString)) }),
)

export type GroupStatus = Checked<typeof isGroupView>

export function readGroups(cluster: Cluster, page: PageRequest & { readonly prefix?: string }, options?: ReadOptions) {
  const query = new URLSearchParams(
    Object.entries(page).map(([name, value]): [string, string] => [name, String(value)]),
  )
  return cluster.get(`/v1/partitions?${query.toString()}`, { check: isGroupsView }, options)
}

export function readGroup(cluster: Cluster, name: string, options?: ReadOptions) {
  checkLockName(name)
  return cluster.get(`/v1/partitions/${encodeURIComponent(name)}`, { check: isGroupView }, options)
}

/** With `lock`, reads only the cycles through that lock. */
export function readDeadlocks(cluster: Cluster, { lock, ...options }: ReadOptions & { readonly lock?: string } = {}) {
  const query = lock === undefined ? '' : `?lock=${encodeURIComponent(lock)}`
  return cluster.get(`/v1/deadlocks${query}`, { check: isDeadlocksView }, options)
}

export function readHistory(cluster: Cluster, lock: string, { limit, cursor }: PageRequest) {
  checkLockName(lock)
  const path = `/v1/locks/${encodeURIComponent(lock)}/events?limit=${limit}${cursor === undefined ? '' : `&cursor=${cursor}`}`
  return cluster.get(path, { check: isHistoryView })
}

/** For a read that only adds a hint to the output. Resolves to null if it fails. */
export function ifAvailable<Result>(reading: Promise<Result>): Promise<Result | null> {
  return reading.catch((error: unknown) => {
    if (!isHoldfastError(error) && !(error instanceof Failure)) throw error
    return null
  })
}

/** Describes the pauses of a lock apart from `shown`. The response for a lock or a job names only the one that ends last. */
export async function otherPauseLines(
  cluster: Cluster,
  lock: string,
  shown: Pause | undefined,
): Promise<readonly string[]> {
  if (shown === undefined) return []
  const pauses = (await ifAvailable(cluster.operations.pauses(hint))) ?? []
  return pauses
    .filter((pause) => pause.scope !== shown.scope && isInScope(scopeOfPause(pause), lock))
    .map((pause) => printable(`${pause.scope} is also ${describePause(pause)}`))
}
