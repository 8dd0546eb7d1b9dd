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
  const entry = entries.get(key) ?? { hasWarnings: parse().warnings.length > 0, intervals: [] }
  entries.set(key, entry)
  return {
    timetable: cached((after) => parse().timetable(after), entry),
    // Only the first call of a scheduler reads the warnings.
    get warnings() {
      return entry.hasWarnings ? parse().warnings : []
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
  const timetable = parseCron(given, {
    invalid: (field, rule) => new InvalidRequest(field, rule),
    mustBe: (field, rule, value) => new InvalidRequest(field, `must be ${rule}, not ${shorten(JSON.stringify(value))}`),
    warn: (message) => void warnings.push(message),
  })
  return { timetable, warnings }
}
