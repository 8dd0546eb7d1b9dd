// The log as the core sees it (§5.3): where it starts, the term of every entry, the bodies of the newest entries, and
// the entries that change the members or their disks.
//
// Older bodies are only on disk, and read back when needed (old-entries.ts), so memory stays bounded while the log
// grows. Terms are kept as spans: a log of a million entries has as many spans as it saw elections.
import { assert } from '../base/assert.ts'
import { asClusterTime, asIndex, asTerm } from '../base/ids.ts'
import type { ClusterTime, Index, Term } from '../base/ids.ts'
import type { Entry, EntryNote, LogStart, MemberReplaced, MembersChanged } from './entry.ts'

export interface Log {
  /** The place of the entry before the first, of which nothing else is left; 0, 0 if nothing was ever trimmed (§7). */
  start: LogPlace
  lastIndex: Index
  /** Time of the last entry. */
  lastTime: ClusterTime
  /** Ascending in both fields. The first span begins with the first entry; an empty log has none. */
  readonly spans: TermSpan[]
  /** Bodies of the newest entries, up to `lastIndex`, without gaps. */
  readonly window: Entry[]
  windowBytes: number
  /** Those in the log, ascending. */
  readonly changes: LoggedChange[]
}

export type LogPlace = Pick<LogStart, 'index' | 'term'>

/** Consecutive entries of one term, from `firstIndex` up to the next span. */
export interface TermSpan {
  readonly term: Term
  readonly firstIndex: Index
}

export interface StoredLog {
  readonly start: LogStart
  readonly lastIndex: Index
  /** That of `start` if there is no entry. */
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

/** What an entry costs in windows and limits: its payload and roughly what its frame adds. */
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
 * The last index, at or below `index` and the end of the log, whose term is not above `term`: the latest place where
 * two logs can agree. One answer skips all terms in between, however many entries they have (§5.3, last paragraphs).
 * Null if that place is before the start of the log.
 */
export function lastIndexNotAbove(log: Log, index: Index, term: Term): LogPlace | null {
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
  // After a restart the body of the entry before may be on disk only. The appended entries set the time again.
  log.lastTime = log.window.at(-1)?.time ?? asClusterTime(0)
  append(log, entries)
}

/** Starts the log after the entry at `index`, which it must hold; later entries stay (§7). */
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

/** Drops every entry; the log starts, and for now ends, at `start` (§7). */
export function startOver(log: Log, { index, term, time }: LogStart): void {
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

/** Forgets the oldest bodies beyond `bytesMax`, but none above `keepAbove`. */
export function shrinkWindow(log: Log, options: { bytesMax: number; keepAbove: Index }): void {
  // Dropping from the front of an array costs its length, so it is done seldom, and for a quarter of the window at a time.
  if (log.windowBytes <= options.bytesMax * 1.25) return
  let count = 0
  for (const entry of log.window) {
    if (log.windowBytes <= options.bytesMax || entry.index > options.keepAbove) break
    log.windowBytes -= entryBytes(entry)
    count++
  }
  log.window.splice(0, count)
}
