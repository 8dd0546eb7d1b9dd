// Parses the schedules that callers of `POST /v1/jobs/{job}/next` send, and remembers the times that were computed for them.
//
// A parsed expression takes about 160 KiB, so it lasts for only one call. Its known times take about 1 KiB and answer most
// calls, so the expression is parsed again about once in each period.
import { hash } from 'node:crypto'
import { parseCron } from '../../scheduling/jobs/cron.ts'
import type { CursorSubject } from '../../scheduling/jobs/cursor.ts'
import { cached } from '../../scheduling/jobs/timetable.ts'
import type { KnownTimes, Timetable } from '../../scheduling/jobs/timetable.ts'
import { InvalidRequest, shorten } from '../core/rejections.ts'
import { RecentMap } from './recent-map.ts'

type Expression = Omit<CursorSubject, 'job'>

interface Schedule {
  readonly timetable: Timetable
  readonly warnings: readonly string[]
  /** The rejection for a job that does not have this schedule yet; null if the schedule has only one reading. */
  readonly ambiguity: InvalidRequest | null
}

/** Neither an entry nor its key holds any of the caller's text, so their size is bounded by that of the times. */
interface Entry extends KnownTimes {
  readonly hasWarnings: boolean
}

export const schedulesMax = 16_000

const entries = new RecentMap<Entry>(schedulesMax)

/** Throws `InvalidRequest`. */
export function scheduleOf(given: Expression): Schedule {
  let schedule: Schedule | undefined
  const parse = (): Schedule => (schedule ??= parseSchedule(given))
  const key = scheduleKeyOf(given)
  const entry = entries.getOrInsertComputed(key, () => ({ hasWarnings: parse().warnings.length > 0, intervals: [] }))
  return {
    timetable: cached((after) => parse().timetable(after), entry),
    // Only the first call of a scheduler reads the warnings.
    get warnings() {
      return entry.hasWarnings ? parse().warnings : []
    },
    get ambiguity() {
      return entry.hasWarnings ? parse().ambiguity : null
    },
  }
}

/** Returns an entry as text, which is smaller and quicker to pass between threads. */
export function backUpEntry(key: string): string | undefined {
  return entries.has(key) ? JSON.stringify(entries.get(key)) : undefined
}

export function restoreEntry(key: string, backup: string | undefined): void {
  if (backup !== undefined && !entries.has(key)) entries.set(key, JSON.parse(backup))
}

export function scheduleKeyOf({ cron, timeZone = 'UTC' }: { cron: string; timeZone?: string }): string {
  return hash('sha256', JSON.stringify([cron, timeZone]), 'base64')
}

function parseSchedule(given: Expression): Schedule {
  const warnings: string[] = []
  let ambiguity: InvalidRequest | null = null
  const timetable = parseCron(given, {
    invalid: (field, rule) => new InvalidRequest(field, rule),
    mustBe: (field, rule, value) => new InvalidRequest(field, `must be ${rule}, not ${shorten(JSON.stringify(value))}`),
    ambiguous: (field, rule) => {
      ambiguity ??= new InvalidRequest(field, rule)
      warnings.push(rule)
    },
    warn: (message) => void warnings.push(message),
  })
  return { timetable, warnings, ambiguity }
}
