// Renders the screen of `holdfast top` as a pure function of a snapshot: the nodes, the pauses, the longest-held locks and the
// longest queues.
import type { Pause } from '../../client/internal.ts'
import { durationText } from './durations.ts'
import { behindGateway, leaderOf, nodeHeader, nodeRows } from './node-status.ts'
import type { NodeStatus } from './node-status.ts'
import { truncate, tableLines } from './table.ts'
import type { Cell } from './table.ts'
import {
  deadlockLines,
  holderState,
  holderText,
  lockHeader,
  lockRow,
  pauseLines,
  waiterCount,
  withheldText,
} from './lock-tables.ts'
import type { Deadlock, LockSummary } from './lock-tables.ts'

export interface Snapshot {
  readonly at: Date
  /** The monotonic time of the snapshot in milliseconds, used to compute rates. */
  readonly monotonicMs: number
  readonly nodes: readonly NodeStatus[]
  /** The locks that were read, or null if the cluster did not respond. */
  readonly locks: readonly LockSummary[] | null
  /** Whether there are more locks than were read. */
  readonly isCut: boolean
  /** These two are absent if the cluster did not report them. */
  readonly deadlocks?: readonly Deadlock[] | undefined
  readonly pauses?: readonly Pause[] | undefined
}

export interface Size {
  readonly columns: number
  readonly rows: number
}

export interface Line {
  readonly text: string
  readonly isTitle: boolean
}

/** The maximum width of a table cell on a terminal. Wider cells are truncated. */
const cellMaxOnTerminal = 40
const pausesShown = 3

/** Renders one frame. `before` is the previous snapshot, used to compute rates, or null for the first frame. */
export function screenOf(now: Snapshot, before: Snapshot | null, size: Size): readonly Line[] {
  const cellMax = size.columns === Infinity ? Infinity : cellMaxOnTerminal
  const nodes = tableLines(nodeHeader, nodeRows(now.nodes), { cellMax })
  const lines: Line[] = [title(headline(now, before)), plain(''), ...titled(nodes)]
  const { pauses = [] } = now
  if (pauses.length > 0) {
    const rest = pauses.length > pausesShown ? '; run `holdfast pause` to list them all' : ''
    lines.push(plain(''), title(`PAUSES ${pauses.length}${rest}`))
    lines.push(...titled(pauseLines(pauses.slice(0, pausesShown), { cellMax })))
  }
  if (now.locks === null) {
    lines.push(plain(''), plain('Cannot list locks and queues: no node that can be reached has served the request.'))
    return fit(lines, size)
  }
  const [deadlock, ...others] = now.deadlocks ?? []
  if (deadlock !== undefined) lines.push(plain(''), ...titled(deadlockLines(deadlock, { cellMax })))
  if (others.length > 0)
    lines.push(plain(`and at least ${others.length} more; run \`holdfast deadlocks\` to list them`))
  // The lock and queue tables each get half of the remaining rows, plus any rows that the other table does not need.
  const held = now.locks.filter(({ holders }) => holders.length > 0).sort(byAge)
  const queues = now.locks.filter((lock) => waiterCount(lock) > 0).sort(byLength)
  const availableRows = Math.max(2, size.rows - lines.length - 6)
  const queueRows = Math.min(queues.length, Math.max(Math.floor(availableRows / 2), availableRows - held.length))
  const heldRows = Math.min(held.length, availableRows - queueRows)
  const read = now.isCut ? ` of the first ${now.locks.length} by name` : ''
  lines.push(plain(''), title(`HELD ${held.length}${read}, longest first`))
  lines.push(...titled(tableLines(lockHeader, held.slice(0, heldRows).map(lockRow), { cellMax })))
  lines.push(plain(''), title(`QUEUES ${queues.length}${read}, ${waiting(queues)} waiting, longest first`))
  lines.push(...titled(tableLines(queueHeader, queues.slice(0, queueRows).map(queueCells), { cellMax })))
  return fit(lines, size)
}

function headline(now: Snapshot, before: Snapshot | null): string {
  const leader = leaderOf(now.nodes)
  const views = now.nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
  const notChosen = now.nodes.filter((node) => node.kind === 'silent' && node.why === behindGateway)
  const members = Math.max(0, ...views.map((view) => view.members.length))
  const terms = views.map(({ term }) => term)
  const parts = [
    `holdfast ${now.at.toISOString().slice(11, 19)}`,
    leader === null ? 'no known leader' : `leader ${leader}, term ${Math.max(...terms)}`,
    `${views.length + notChosen.length} of ${Math.max(members, now.nodes.length)} nodes`,
  ]
  const rate = before === null ? null : entriesPerSecond(now, before)
  if (rate !== null) parts.push(`${rate} entries/s`)
  return parts.join('   ')
}

/** Returns the commit rate in log entries per second. One entry may contain many commands. */
function entriesPerSecond(now: Snapshot, before: Snapshot): number | null {
  const last = commitIndex(now)
  const first = commitIndex(before)
  const spanMs = now.monotonicMs - before.monotonicMs
  return last === null || first === null || spanMs <= 0 ? null : Math.round(((last - first) * 1000) / spanMs)
}

function commitIndex({ nodes }: Snapshot): number | null {
  const indexes = nodes.flatMap((node) => (node.kind === 'answered' ? [node.view.commitIndex] : []))
  return indexes.length === 0 ? null : Math.max(...indexes)
}

const queueHeader = ['LOCK', 'WAITERS', 'HOLDER', 'TOKEN', 'HELD', 'STATE']

function queueCells(summary: LockSummary): readonly Cell[] {
  const lock = summary.lock
  const queueLength = waiterCount(summary)
  const [holder] = summary.holders
  const free = summary.severalCount === undefined ? null : 'free, requested by a multi-lock'
  if (holder === undefined) return [lock, queueLength, null, null, null, withheldText(summary) ?? free]
  return [lock, queueLength, holderText(summary), holder.token, durationText(holder.heldMs), holderState(holder)]
}

function byAge(one: LockSummary, other: LockSummary): number {
  return (other.holders[0]?.heldMs ?? 0) - (one.holders[0]?.heldMs ?? 0)
}

function byLength(one: LockSummary, other: LockSummary): number {
  return waiterCount(other) - waiterCount(one)
}

function waiting(queues: readonly LockSummary[]): number {
  return queues.reduce((sum, lock) => sum + waiterCount(lock), 0)
}

/** Marks the first line of a table as its header. A table without rows is left out. */
function titled([header, ...rows]: readonly string[]): readonly Line[] {
  return header === undefined || rows.length === 0 ? [] : [title(header), ...rows.map(plain)]
}

function title(text: string): Line {
  return { text, isTitle: true }
}

function plain(text: string): Line {
  return { text, isTitle: false }
}

function fit(lines: readonly Line[], { columns, rows }: Size): readonly Line[] {
  return lines.slice(0, rows).map(({ text, isTitle }) => ({ text: truncate(text, columns), isTitle }))
}
