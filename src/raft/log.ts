// The in-memory Raft log (§5.3): its start, the term of every entry, a window with the newest entries in full, and the
// entries that change members or their disks.
//
// Older entries are only on disk and are read back on demand (entry-loading.ts), so memory stays bounded as the log
// grows. Terms are stored as spans, one per term, however many entries there are.
import { assert } from '../base/assert.ts'
import { asClusterTime, asIndex, asTerm } from '../base/ids.ts'
import type { ClusterTime, Index, Term } from '../base/ids.ts'
import type { Entry, EntryNote, LogStart, MemberReplaced, MembersChanged } from './entry.ts'

export interface Log {
  /** Index and term of the last trimmed entry; both 0 if the log was never trimmed (§7). */
  start: LogPosition
  lastIndex: Index
  /** Time of the last entry. */
  lastTime: ClusterTime
  /** Ascending in both fields. The first span begins with the first entry; an empty log has none. */
  readonly spans: TermSpan[]
  /** Bodies of the newest entries, up to `lastIndex`, without gaps. */
  readonly window: Entry[]
  windowBytes: number
  /** The membership changes and disk replacements in the log, by ascending index. */
  readonly changes: LoggedChange[]
}

export type LogPosition = Pick<LogStart, 'index' | 'term'>

/** Consecutive entries of one term, from `firstIndex` up to the next span. */
export interface TermSpan {
  readonly term: Term
  readonly firstIndex: Index
}

export interface StoredLog {
  readonly start: LogStart
  readonly lastIndex: Index
  /** Time of the last entry, or of `start` if the log is empty. */
  readonly lastTime: ClusterTime
  readonly spans: readonly TermSpan[]
  readonly notes: readonly StoredNote[]
}

/** An entry that changes the members, or the disk of one. */
export interface LoggedChange {
  readonly index: Index
  readonly note: MemberReplaced | MembersChanged
}

export interface StoredNote {
  readonly index: Index
  readonly note: EntryNote
}

/** The size of an entry for windows and limits: its payload plus approximate framing overhead. */
export function entryBytes(entry: Entry): number {
  return entry.payload.length + 48
}

export function createLog(stored: StoredLog): Log {
  const { index, term } = stored.start
  return {
    start: { index, term },
    lastIndex: stored.lastIndex,
    lastTime: stored.lastTime,
    spans: [...stored.spans],
    window: [],
    windowBytes: 0,
    changes: stored.notes.flatMap(({ index: at, note }) => changeBy(at, note)),
  }
}

function changeBy(index: Index, note: EntryNote | undefined): readonly LoggedChange[] {
  return note?.kind === 'memberReplaced' || note?.kind === 'membersChanged' ? [{ index, note }] : []
}

/** Index of the oldest body in memory; `lastIndex + 1` when there is none. */
export function windowFirst(log: Log): Index {
  return asIndex(log.lastIndex + 1 - log.window.length)
}

/** Term of the last entry, or of the start of an empty log. */
export function lastTerm(log: Log): Term {
  return log.spans.at(-1)?.term ?? log.start.term
}

/** Term of the entry at `index`: 0 at index 0, null when it is neither in the log nor its start. */
export function termAt(log: Log, index: Index): Term | null {
  if (index === 0) return asTerm(0)
  if (index === log.start.index) return log.start.term
  if (index < log.start.index || index > log.lastIndex) return null
  for (let position = log.spans.length - 1; position >= 0; position--) {
    const span = log.spans[position]
    if (span !== undefined && span.firstIndex <= index) return span.term
  }
  return null
}

/**
 * Finds the last entry at or below `index` whose term is at most `term`: the latest position at which two logs can
 * match. This lets one rejection skip whole terms (§5.3, last paragraphs). Returns null if that position was trimmed.
 */
export function lastIndexNotAbove(log: Log, index: Index, term: Term): LogPosition | null {
  let end = Math.min(index, log.lastIndex)
  for (let position = log.spans.length - 1; position >= 0; position--) {
    const span = log.spans[position]
    if (span === undefined || span.firstIndex > end) continue
    if (span.term <= term) return { index: asIndex(end), term: span.term }
    end = span.firstIndex - 1
  }
  return end >= log.start.index && log.start.term <= term ? log.start : null
}

export function append(log: Log, entries: readonly Entry[]): void {
  for (const entry of entries) {
    assert(entry.index === log.lastIndex + 1, () => `entry ${entry.index} appended behind ${log.lastIndex}`)
    assert(entry.term >= lastTerm(log), () => `term ${entry.term} appended behind term ${lastTerm(log)}`)
    assert(entry.time >= log.lastTime, () => `time ${entry.time} appended behind time ${log.lastTime}`)
    if (entry.term !== lastTerm(log) || log.spans.length === 0) {
      log.spans.push({ term: entry.term, firstIndex: entry.index })
    }
    log.lastIndex = entry.index
    log.lastTime = entry.time
    log.window.push(entry)
    log.windowBytes += entryBytes(entry)
    log.changes.push(...changeBy(entry.index, entry.note))
  }
}

/** Replaces the tail of the log, from the index of the first of `entries` on, by `entries`. */
export function replaceFrom(log: Log, entries: readonly Entry[]): void {
  const first = entries[0]
  assert(first !== undefined, 'a tail is replaced by at least one entry')
  assert(
    first.index > log.start.index && first.index <= log.lastIndex,
    () => `replacement at ${first.index} outside the log`,
  )
  const kept = Math.max(0, log.window.length - (log.lastIndex - first.index + 1))
  for (const dropped of log.window.splice(kept)) log.windowBytes -= entryBytes(dropped)
  while ((log.spans.at(-1)?.firstIndex ?? 0) >= first.index) log.spans.pop()
  while ((log.changes.at(-1)?.index ?? 0) >= first.index) log.changes.pop()
  log.lastIndex = asIndex(first.index - 1)
  // After a restart the preceding entry may be on disk only. The append below then sets `lastTime` again.
  log.lastTime = log.window.at(-1)?.time ?? asClusterTime(0)
  append(log, entries)
}

/** Trims the log so that it starts after `index`, which must be in the log. Later entries are kept (§7). */
export function startAt(log: Log, index: Index): void {
  const term = termAt(log, index)
  assert(term !== null, () => `the log cannot start at ${index}, which it does not have`)
  log.start = { index, term }
  const { spans } = log
  let gone = 0
  while (gone < spans.length && (spans[gone + 1]?.firstIndex ?? log.lastIndex + 1) <= index + 1) gone++
  spans.splice(0, gone)
  const [cut] = spans
  if (cut !== undefined) spans[0] = { term: cut.term, firstIndex: asIndex(index + 1) }
  const kept = Math.min(log.window.length, log.lastIndex - index)
  for (const dropped of log.window.splice(0, log.window.length - kept)) log.windowBytes -= entryBytes(dropped)
  while ((log.changes[0]?.index ?? Infinity) <= index) log.changes.shift()
}

/** Discards all entries, leaving an empty log that starts at the given position (§7). */
export function resetTo(log: Log, { index, term, time }: LogStart): void {
  log.start = { index, term }
  log.lastIndex = index
  log.lastTime = time
  log.windowBytes = 0
  for (const list of [log.spans, log.window, log.changes]) list.length = 0
}

/** The bodies of `from..to` that are in memory: always the first, then as many as fit in `bytesMax`. */
export function windowSlice(log: Log, range: { from: Index; to: Index; bytesMax: number }): readonly Entry[] {
  const start = range.from - windowFirst(log)
  assert(start >= 0, () => `body of entry ${range.from} is not in memory`)
  let end = start
  let bytes = 0
  while (end < log.window.length && end - start <= range.to - range.from) {
    const entry = log.window[end]
    if (entry === undefined) break
    bytes += entryBytes(entry)
    if (end > start && bytes > range.bytesMax) break
    end++
  }
  return log.window.slice(start, end)
}

/** Evicts the oldest entries from memory until the window fits `bytesMax`, but none above `keepAbove`. */
export function shrinkWindow(log: Log, options: { bytesMax: number; keepAbove: Index }): void {
  // Removing from the front of an array is O(n), so evict only when the window is a quarter over its limit.
  if (log.windowBytes <= options.bytesMax * 1.25) return
  let count = 0
  for (const entry of log.window) {
    if (log.windowBytes <= options.bytesMax || entry.index > options.keepAbove) break
    log.windowBytes -= entryBytes(entry)
    count++
  }
  log.window.splice(0, count)
}
