// Parses the schedules that callers of `POST /v1/jobs/{job}/next` send, and remembers the most recent ones.
import { parseCron } from '../../scheduling/jobs/cron.ts'
import type { CursorSubject } from '../../scheduling/jobs/cursor.ts'
import { cached } from '../../scheduling/jobs/timetable.ts'
import type { Timetable } from '../../scheduling/jobs/timetable.ts'
import { InvalidRequest, shorten } from '../core/rejections.ts'

interface Schedule {
  readonly timetable: Timetable
  readonly warnings: readonly string[]
}

/** The most recently used schedules come last. Parsing one takes longer than a decision. */
const schedules = new Map<string, Schedule>()
const schedulesMax = 1000

export function scheduleOf({ cron, timeZone }: Omit<CursorSubject, 'job'>): Schedule {
  const key = JSON.stringify([cron, timeZone])
  const schedule = schedules.get(key) ?? parseSchedule({ cron, timeZone })
  schedules.delete(key)
  const [oldest = ''] = schedules.keys()
  if (schedules.size >= schedulesMax) schedules.delete(oldest)
  schedules.set(key, schedule)
  return schedule
}

function parseSchedule(given: Omit<CursorSubject, 'job'>): Schedule {
  const warnings: string[] = []
  const next = parseCron(given, {
    invalid: (field, rule) => new InvalidRequest(field, rule),
    mustBe: (field, rule, value) => new InvalidRequest(field, `must be ${rule}, not ${shorten(JSON.stringify(value))}`),
    warn: (message) => void warnings.push(message),
  })
  return { timetable: cached(next), warnings }
}
