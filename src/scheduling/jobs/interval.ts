// Parses schedules such as `@every 90m`. Their times are the multiples of the interval since the Unix epoch, so that all
// schedulers of a job agree, whenever they started.
import { parseDuration } from '../../base/durations.ts'
import type { SettingErrors } from '../setting-errors.ts'
import { gapMinMs } from './timetable.ts'
import type { Timetable } from './timetable.ts'

const prefix = /^\s*@every\s*/i
const intervalMaxDays = 366
const intervalMaxMs = intervalMaxDays * 86_400_000

export function isInterval(expression: string): boolean {
  return prefix.test(expression)
}

/** Throws an error of `errors`. */
export function parseInterval(expression: string, errors: SettingErrors<'cron'>): Timetable {
  const intervalMs = parseDuration(expression.replace(prefix, ''))
  if (intervalMs === null)
    throw errors.mustBe('cron', "an interval with the units s, m, h or d, such as '@every 1h30m'", expression)
  if (intervalMs % 1000 !== 0 || intervalMs < gapMinMs || intervalMs > intervalMaxMs) {
    const rule = `an interval of whole seconds, from ${gapMinMs / 1000}s to ${intervalMaxDays}d`
    throw errors.mustBe('cron', rule, expression)
  }
  return (after) => (Math.floor(after / intervalMs) + 1) * intervalMs
}
