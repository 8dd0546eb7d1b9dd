// Converts records of the lock table into parts of responses, as the caller is allowed to see them.
import type { Static } from 'typebox'
import type { Permissions } from '../../access/permissions.ts'
import type { Holder } from '../../api/holders.ts'
import type { Run } from '../../api/jobs.ts'
import type { Pause } from '../../api/pauses.ts'
import type { LockName } from '../../base/ids.ts'
import type { HolderView, PauseField, RunView } from '../../lockfsm/state/outcome.ts'
import type { PauseView } from '../../lockfsm/state/pauses.ts'
import type { RunFailure } from '../../lockfsm/state/run-record.ts'
import type { BlockingLock, MultiLockWaiterView, WaiterView } from '../../lockfsm/views/wait-details.ts'
import type { Cursor, PageItem } from '../../node/events/page.ts'
import type { PageRequest } from './inputs.ts'
import type { Call } from './operation.ts'

export function parseMetadata(text: string | null): Readonly<Record<string, unknown>> | null {
  return text === null ? null : JSON.parse(text)
}

export function showHolders(holders: readonly HolderView[]): Static<typeof Holder>[] {
  return holders.map((holder) => ({ ...holder, metadata: parseMetadata(holder.metadata) }))
}

export function showWaiter(wait: WaiterView, call: Call): object {
  return { ...wait, requestId: call.auth.redactRequestId(wait.requestId, wait.identity) }
}

/** A multi-lock request also names other locks than the one that was read. Unreadable ones are omitted. */
export function showMultiLockWaiter(wait: MultiLockWaiterView, call: Call): object {
  const isReadable = (lock: string): boolean => call.auth.permissions.on('read', lock)
  return { ...showWaiter(wait, call), locks: wait.locks.filter(isReadable), busy: wait.busy.filter(isReadable) }
}

export function showBlockers(blockers: readonly BlockingLock[], call: Call): object[] {
  return blockers
    .filter(({ lock }) => call.auth.permissions.on('read', lock))
    .map((blocker) => ({
      ...blocker,
      ...showPauseField(blocker, call),
      holders: showHolders(blocker.holders),
      ahead: blocker.ahead.map((wait) => showWaiter(wait, call)),
    }))
}

export function showPause(pause: PauseView, { backend }: Call): Static<typeof Pause> {
  const endsAt = pause.endsInMs === null ? null : new Date(backend.wallClock() + pause.endsInMs).toISOString()
  return { ...pause, pausedAt: new Date(pause.pausedAt).toISOString(), endsAt }
}

/** Converts the `pause` of a result or a view, if it has one. */
export function showPauseField({ pause }: PauseField, call: Call): { pause: Static<typeof Pause> } | null {
  return pause === undefined ? null : { pause: showPause(pause, call) }
}

export function showRun(run: RunView, call: Call): Static<typeof Run> {
  const { requestId, startedAt, endedAt, endedBy, failures, ...facts } = run
  const started = {
    ...facts,
    // An operator's retry adds an attempt beyond those that the holder asked for.
    maxAttempts: Math.max(run.maxAttempts, run.attempt),
    ...(requestId !== undefined && { requestId: call.auth.redactRequestId(requestId, run.identity) }),
    startedAt: new Date(startedAt).toISOString(),
    ...(failures !== undefined && { failures: failures.map(showFailure) }),
  }
  if (endedAt === undefined || endedBy === undefined) return started
  return { ...started, endedAt: new Date(endedAt).toISOString(), endedBy }
}

function showFailure({ attempt, owner, endedAt, endedBy, cause, isCounted }: RunFailure) {
  const ended = { endedAt: new Date(endedAt).toISOString(), endedBy }
  return { attempt, owner, ...ended, cause, counted: isCounted }
}

export function showEvent(event: PageItem['event']): object {
  if (!('holder' in event)) return event
  const { type, lock, queueLength, endedBy, reason, forced } = event
  const holder = { ...event.holder, metadata: parseMetadata(event.holder.metadata) }
  return { type, lock, queueLength, holder, endedBy: endedBy ?? undefined, reason: reason ?? undefined, forced }
}

interface Listing<Row> {
  /** In byte order of the names. */
  rows(page: PageRequest): readonly Row[]
  nameOf(row: Row): LockName
}

/**
 * A page of the rows that the caller may read. Each readable range is listed separately, so the cost does not depend on
 * how many locks other identities hold. `next` is the `after` of the
 * next page, null on the last.
 */
export function readablePage<Row>(
  permissions: Permissions,
  { prefix, after, limit }: PageRequest,
  listing: Listing<Row>,
): { rows: readonly Row[]; next: LockName | null } {
  const rows: Row[] = []
  for (const range of permissions.within('read', prefix)) {
    // One extra row shows whether there is a next page.
    if ('prefix' in range) rows.push(...listing.rows({ prefix: range.prefix, after, limit: limit + 1 - rows.length }))
    else
      rows.push(
        ...listing.rows({ prefix: range.lock, after, limit: 1 }).filter((row) => listing.nameOf(row) === range.lock),
      )
    const last = rows[limit - 1]
    if (rows.length > limit && last !== undefined) return { rows: rows.slice(0, limit), next: listing.nameOf(last) }
  }
  return { rows, next: null }
}

/** An event id includes the cluster id, because a cluster that is restored from a backup numbers its entries anew. */
export function eventId(cluster: string, { index, number }: Cursor): string {
  return `${cluster}.${index}.${number}`
}
