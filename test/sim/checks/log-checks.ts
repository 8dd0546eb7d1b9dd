import type { Entry } from '../../../src/raft/entry.ts'
import { checkLog } from '../../../src/raft/invariants.ts'
import type { Log } from '../../../src/raft/log.ts'

/**
 * Runs the part of `checkState` that scans one member's log, but only if the log has changed, because most turns do not
 * touch it. Entries are never modified in place and replacements are appended, so a log with the same first and last
 * entry and the same totals is unchanged.
 */
export class LogChecks {
  #first: Entry | undefined
  #last: Entry | undefined
  #sums: readonly number[] = []

  /** Throws if the log's fields are inconsistent. */
  check(log: Log): void {
    const { start, lastIndex, lastTime, spans, window, windowBytes } = log
    const [first, last] = [window[0], window.at(-1)]
    const sums = [start.index, start.term, lastIndex, lastTime, spans.length, window.length, windowBytes]
    const isAsBefore = this.#first === first && this.#last === last && isSameTotals(this.#sums, sums)
    if (isAsBefore) return
    checkLog(log)
    this.#first = first
    this.#last = last
    this.#sums = sums
  }
}

function isSameTotals(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((number, place) => number === b[place])
}
