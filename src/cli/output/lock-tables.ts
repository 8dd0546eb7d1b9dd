// Formats locks, holders, waiters and sessions for `ls`, `show`, `sessions` and `top`.
import type {
  Holder,
  LockPage,
  LockStatus,
  SessionPage,
  SessionStatus,
  MultiLockWaiter,
  Pause,
  Waiter,
} from '../../client/internal.ts'
import { describePause } from '../../base/pause-text.ts'
import { callMaxMs, waitMaxMs } from '../../client/settings/options.ts'
import { durationText } from './durations.ts'
import { cellMax, compareNames, printable, tableLines } from './table.ts'
import type { Cell } from './table.ts'

export type LockSummary = LockPage['locks'][number]
export type SessionSummary = SessionPage['sessions'][number]

type Party = Pick<Holder, 'owner' | 'identity' | 'session'>
export interface Deadlock {
  readonly waits: readonly {
    waiter: Party
    lock: string
    waitedMs: number
    holder: Party & { token: number }
    behind?: Party
  }[]
}

const waitReasons = new Map([
  ['holder', 'holder'],
  ['permits', 'too few permits'],
  ['rest', 'cooldown, backoff or quarantine'],
  ['queue', 'earlier waiters'],
])

const withheldStates = new Map([
  ['pause', 'paused'],
  ['quarantine', 'in quarantine'],
  ['cooldown', 'in cooldown'],
  ['backoff', 'in backoff'],
])

/** Says why a lock is not granted even when it is free, or returns null. */
export function withheldText({ withheldBy }: { readonly withheldBy?: string | undefined }): string | null {
  return withheldBy === undefined ? null : (withheldStates.get(withheldBy) ?? withheldBy)
}

export function pauseLines(pauses: readonly Pause[], format: { cellMax?: number } = {}): readonly string[] {
  const rows = pauses.map(({ scope, owner, identity, pausedAt, endsInMs, reason }) => [
    scope,
    ownerText(identity === null ? { owner } : { owner, identity }),
    pausedAt.replace(/\.\d+Z$/, 'Z'),
    endsInMs === null ? 'when resumed' : `in ${durationText(endsInMs)}`,
    reason,
  ])
  return tableLines(['SCOPE', 'PAUSED BY', 'SINCE', 'ENDS', 'REASON'], rows, format)
}

/** Counts a lock's waiters: those in its queue plus the multi-lock waiters, which are not queued. */
export function waiterCount({ queueLength, severalCount = 0 }: LockSummary): number {
  return queueLength + severalCount
}

function expiryText({ expiresInMs, neverExpires, revoked }: Holder): string {
  return neverExpires === true ? 'never' : `in ${durationText(expiresInMs)}${revoked === true ? ' (revoked)' : ''}`
}

export function holderState(holder: Holder): string | null {
  const { mode, alive, silentMs = 0, expiresInMs, endsInMs, revoked, redisKey, neverExpires } = holder
  if (mode === 'resting') return `in cooldown for another ${durationText(expiresInMs)}`
  if (revoked === true) return `revoked, ends within ${durationText(expiresInMs)}`
  if (redisKey === true) return neverExpires === true ? 'Redis key, never expires' : 'Redis key'
  if (alive === false) return `not renewed for ${durationText(silentMs)}, expires in ${durationText(expiresInMs)}`
  const end = endsInMs === undefined ? null : `ends within ${durationText(endsInMs)}`
  if (alive === undefined) return end
  return `alive, ${end ?? `renewed ${durationText(silentMs)} ago`}`
}

function waitsForText(waiter: Waiter | MultiLockWaiter, { pause }: LockStatus): string | null {
  if ('busy' in waiter) return waiter.busy.length === 0 ? 'another lock' : waiter.busy.join(', ')
  if (pause !== undefined) return 'pause'
  const waitsFor = waiter.withheldBy ?? waiter.waitsFor
  return waitsFor === undefined ? null : (waitReasons.get(waitsFor) ?? waitsFor)
}

function timeoutText({ waitEndsInMs, attended }: Waiter): string | null {
  if (waitEndsInMs === undefined) return null
  // A request waits for at most a day. A client that waits longer, or without a limit, extends it with every call.
  const isExtended = waitEndsInMs > waitMaxMs - callMaxMs
  return `${isExtended ? 'not within a day' : `in ${durationText(waitEndsInMs)}`}${attended === false ? ' (not connected)' : ''}`
}

/** Names a holder or waiter. The authenticated identity comes first, because a client can choose any owner name. */
export function ownerText(
  { owner, session, identity }: Pick<Holder, 'owner' | 'identity'> & Partial<Pick<Holder, 'session'>>,
  unnamed = 'unnamed',
): string {
  const name = owner ?? session ?? null
  if (identity === undefined) return name ?? unnamed
  return name === null ? identity : `${identity} (${name})`
}

/** Names the first holder of a lock and counts the others. */
export function holderText({ holders, holderCount = holders.length }: LockSummary): string {
  const first = ownerText(holders[0] ?? { owner: null, session: null })
  return holderCount > 1 ? `${first} and ${holderCount - 1} more` : first
}

interface Mode {
  readonly mode?: string | undefined
  readonly permits?: number | undefined
  readonly limit?: number | undefined
}

/** Describes the mode of a holder or waiter: exclusive, shared, or a number of semaphore permits. */
function modeText({ mode = 'exclusive', permits = 0, limit = 0 }: Mode): string {
  if (limit === 0) return mode
  return permits === 1 ? `1 permit of ${limit}` : `${permits} permits of ${limit}`
}

export const lockHeader = ['LOCK', 'HOLDER', 'TOKEN', 'HELD', 'EXPIRES', 'WAITERS']

export function lockRow(summary: LockSummary): readonly Cell[] {
  const {
    lock,
    holders: [holder],
  } = summary
  const queueLength = waiterCount(summary)
  const withheld = withheldText(summary)
  if (holder === undefined) return [lock, withheld === null ? null : `(${withheld})`, null, null, null, queueLength]
  return [lock, holderText(summary), holder.token, durationText(holder.heldMs), expiryText(holder), queueLength]
}

/** Renders the table of holders for a lock in shared mode or a semaphore. Returns no lines for an exclusive lock. */
function holderLines({ holders, holderCount = holders.length }: LockStatus): readonly string[] {
  if (holders.every(({ fence, limit }) => fence === undefined && limit === undefined)) return []
  const rows = holders.map((holder) => [
    ownerText(holder),
    modeText(holder),
    holder.token,
    durationText(holder.heldMs),
    expiryText(holder),
    holderState(holder),
  ])
  const rest = holderCount > holders.length ? [`and ${holderCount - holders.length} more`] : []
  return ['', ...tableLines(['HOLDER', 'MODE', 'TOKEN', 'HELD', 'EXPIRES', 'STATE'], rows, { cellMax }), ...rest]
}

/** Renders a lock for `holdfast show`: its holders, then its waiters. */
export function lockLines(now: LockStatus): readonly string[] {
  const { holders } = now
  const state = holders[0] === undefined ? null : holderState(holders[0])
  const lines = [...tableLines([...lockHeader, 'STATE'], [[...lockRow(now), state]]), ...holderLines(now)]
  const metadata = holders[0]?.metadata ?? null
  if (now.pause !== undefined) lines.push('', printable(`${now.pause.scope} is ${describePause(now.pause)}`))
  else if (holders.length === 0 && now.unclaimedCount !== undefined)
    lines.push('', 'reserved for up to 30 s for a caller that has not claimed its grant')
  else if (holders.length === 0)
    lines.push('', now.withheldBy === undefined ? 'free' : `free, but ${withheldText(now)}`)
  if (metadata !== null) lines.push('', ...tableLines(['METADATA'], [[JSON.stringify(metadata)]]))
  return [...lines, ...waiterLines(now)]
}

/** Renders the table of waiters. Multi-lock waiters are not in the lock's queue, so they have no position. */
function waiterLines(now: LockStatus): readonly string[] {
  const waiters = [...now.queue, ...(now.waitingForSeveral ?? [])]
  if (waiters.length === 0) return []
  const rows = waiters.map((waiter) => [
    'locks' in waiter ? null : waiter.position,
    ownerText(waiter),
    'locks' in waiter ? 'multi-lock' : modeText(waiter),
    waiter.sequence,
    durationText(waiter.waitedMs),
    timeoutText(waiter),
    waitsForText(waiter, now),
  ])
  const header = ['POSITION', 'WAITER', 'MODE', 'SEQUENCE', 'WAITED', 'TIMES OUT', 'BLOCKED BY']
  const more = waiterCount(now) - waiters.length
  return ['', ...tableLines(header, rows, { cellMax }), ...(more > 0 ? [`and ${more} more`] : [])]
}

/** Renders one cycle of owners that wait for each other. */
export function deadlockLines({ waits }: Deadlock, format: { cellMax: number }): readonly string[] {
  const partyText = namerFor(waits.map(({ waiter }) => waiter))
  const rows = waits.map(({ waiter, lock, holder, behind, waitedMs }) => [
    partyText(waiter),
    behind === undefined ? lock : `${lock} (behind ${partyText(behind)})`,
    partyText(holder),
    holder.token,
    durationText(waitedMs),
  ])
  return [
    `SUSPECTED DEADLOCK: ${waits.length} owners wait for each other`,
    ...tableLines(['WAITER', 'WAITS FOR', 'HELD BY', 'TOKEN', 'WAITED'], rows, format),
  ]
}

/** Returns a function that names these distinct parties, with their sessions if some of them have the same name. */
export function namerFor(parties: readonly Party[]): (party: Party) => string {
  const areNamesUnique = new Set(parties.map((party) => ownerText(party))).size === parties.length
  return areNamesUnique ? ownerText : ownerWithSession
}

/** The session ID comes first, because a long cell is cut off at its end. */
function ownerWithSession(party: Party): string {
  return party.owner === null || party.session === null ? ownerText(party) : `${party.session} ${ownerText(party)}`
}

export const sessionHeader = ['SESSION', 'NAME', 'TTL', 'EXPIRES', 'REQUESTS']

export function sessionRow({
  session,
  name,
  identity,
  ttlMs,
  expiresInMs,
  requests,
  revoked,
}: SessionSummary): readonly Cell[] {
  const who = identity === undefined ? name : ownerText({ owner: name, session: null, identity })
  return [
    session,
    who,
    durationText(ttlMs),
    `in ${durationText(expiresInMs)}${revoked === true ? ' (revoked)' : ''}`,
    requests,
  ]
}

export function sessionLines({ holds, waits, ...facts }: SessionStatus): readonly string[] {
  const lines = [...tableLines(sessionHeader, [sessionRow({ ...facts, requests: holds.length + waits.length })])]
  if (facts.metadata !== null) lines.push('', ...tableLines(['METADATA'], [[JSON.stringify(facts.metadata)]]))
  const held = byName(holds).map(({ lock, token, revoked }) => [lock, revoked === true ? `${token} (revoked)` : token])
  if (held.length > 0) lines.push('', ...tableLines(['HOLDS', 'TOKEN'], held, { cellMax }))
  // A multi-lock request is listed once for each of its locks, and is in none of their queues.
  const locksByRequest = Map.groupBy(waits, ({ sequence }) => sequence)
  const awaited = byName(waits).map(({ lock, position, sequence }) => [
    lock,
    locksByRequest.get(sequence)?.length === 1 ? position : 'multi-lock',
    sequence,
  ])
  if (awaited.length > 0) lines.push('', ...tableLines(['WAITS FOR', 'POSITION', 'SEQUENCE'], awaited, { cellMax }))
  return lines
}

export function byName<Row extends { readonly lock: string }>(rows: readonly Row[]): readonly Row[] {
  return rows.toSorted((a, b) => compareNames(a.lock, b.lock))
}
