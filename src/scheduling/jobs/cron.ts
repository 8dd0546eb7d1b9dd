// The cron dialect, which docs/reference/cron.md describes. Croner parses expressions and computes their times. This file
// handles the input that other schedulers read differently: it is rejected if it could run at another time than its author
// has stated. Two day fields, which a crontab defines and other schedulers combine differently, only cause a warning.
//
// A run is named after its time. Moving a time of an accepted expression would therefore run that period twice while two
// releases run side by side.
import { Cron, CronPattern } from 'croner'
import type { CronOptions } from 'croner'
import type { SettingErrors } from '../setting-errors.ts'
import { isInterval, parseInterval } from './interval.ts'
import type { Timetable } from './timetable.ts'

const dayMs = 86_400_000
const dayMinutes = 1440
/** Node.js resolves these to a zone that few people mean. `BST`, for example, is Bangladesh instead of Britain. */
const misleadingZones = /^(?:ACT|ART|AST|BST|ECT|NST|SST)$/i
/** These stand for several zones, or for a zone with or without daylight saving time. */
const ambiguousZones = /^(?:CST|EST|IST|MST|PST)$/i
/** A step without a range, such as `0/5`. */
const openStep = /(?:^|[\s,])\+?\w*\//

export interface CronChecks extends SettingErrors<'cron' | 'timeZone'> {
  /** Reports a setting that can be read in two ways. It throws, unless a cluster has already stored the schedule. */
  readonly ambiguous: (setting: 'cron' | 'timeZone', rule: string) => void
  readonly warn: (message: string) => void
}

/** Throws an error of `checks`. */
export function parseCron(given: { readonly cron: string; readonly timeZone: string }, checks: CronChecks): Timetable {
  const zone = zoneOf(given.timeZone, checks)
  const cron = given.cron.trim()
  if (isInterval(cron)) {
    const timetable = parseInterval(cron, checks)
    if (formatOf(zone).resolvedOptions().timeZone !== 'UTC')
      checks.ambiguous(
        'timeZone',
        `${JSON.stringify(cron)} counts from the Unix epoch, so the time zone ${given.timeZone} has no effect. ` +
          'Remove the time zone, or write a cron expression for a local time',
      )
    return timetable
  }
  const fields = cron.split(/\s+/)
  rejectAws(cron, fields, checks)
  // Without a callback, `Cron` only computes times and sets no timer. Under its default rule, `30 2,14 * * *` would be
  // skipped when daylight saving time starts and would run twice when it ends.
  const options = { fixedTimeRule: 'no-wildcard', sloppyRanges: true, domAndDow: needsBothDays(fields) } as const
  const nextIn = (timezone: string) => {
    // Croner computes a time about ten times as fast with an offset as with a zone, but reads a single date differently.
    const location = timezone === 'utc' && !cron.includes(':') ? { utcOffset: 0 } : { timezone }
    const pattern = parse(() => new Cron(cron, { ...location, ...options }), checks)
    return (after: number) => pattern.nextRun(new Date(after))?.getTime() ?? null
  }
  const next = nextIn(zone)
  checkDays(cron, fields, checks)
  // With fewer fields, the expression is a nickname such as `@daily`, or a single date.
  if (fields.length < 5) return next
  const { isFixedTime } = parse(() => new CronPattern(cron, undefined, options), checks)
  if (!matchesAnyDate(fields, options)) return () => null
  if (!isFixedTime || zone === 'utc') return next
  const nextLocal = nextIn('utc')
  return (after) => endOfLateGap(zone, nextLocal(after + offsetAt(zone, after))) ?? next(after)
}

/** Whether an expression has the same times in UTC as in a zone with these offsets, which are in minutes. */
export function isUnchangedByOffsets(cron: string, offsets: ReadonlySet<number>): boolean {
  const shifts = [...offsets].filter((offset) => offset !== 0)
  if (shifts.length === 0) return true
  const fields = cron
    .trim()
    .replace(/^@hourly$/i, '0 * * * *')
    .split(/\s+/)
  const [minute, hour, ...dates] = fields.length === 5 ? fields : fields.slice(1)
  if (dates.length === 0 || !dates.every((field) => field === '*' || field === '?')) return false
  let pattern: CronPattern
  try {
    pattern = new CronPattern(`${minute} ${hour} * * *`, undefined, { sloppyRanges: true })
  } catch {
    // An invalid expression has no times, and `parseCron` explains it.
    return true
  }
  const matches = (time: number): boolean =>
    Boolean(pattern.hour[Math.floor(time / 60) % 24]) && Boolean(pattern.minute[time % 60])
  const times = Array.from({ length: dayMinutes }, (_, time) => time).filter(matches)
  return shifts.every((shift) => times.every((time) => matches(time + dayMinutes + shift)))
}

function parse<Parsed>(create: () => Parsed, { invalid }: CronChecks): Parsed {
  try {
    return create()
  } catch (error) {
    const why = error instanceof Error ? error.message.replace(/^Cron\w+: /, '') : String(error)
    throw invalid('cron', `is not a valid cron expression such as '30 2 * * *': ${why}`, error)
  }
}

/**
 * Whether the day, month and weekday can ever match together. Croner would search for up to 8,000 years, which takes
 * seconds, but these 28 years contain every possible calendar.
 */
function matchesAnyDate(fields: readonly string[], options: CronOptions): boolean {
  const [day, month, weekday] = fields.slice(fields.length === 5 ? 2 : 3)
  if (day === '*') return true
  const dates = new Cron(`0 0 0 ${day} ${month} ${weekday} 2000-2027`, { ...options, utcOffset: 0 })
  return dates.nextRun(new Date(0)) !== null
}

/** AWS has six fields that start with the minute and end with the year, and needs `?` in exactly one day field. */
function rejectAws(cron: string, fields: readonly string[], { invalid }: CronChecks): void {
  const hasOneBlank = fields.filter((field) => field === '?').length === 1
  const isAws = fields.length === 6 && hasOneBlank && (fields[2] === '?' || fields[4] === '?')
  if (!isAws && !/^(?:cron|rate)\(/.test(cron)) return
  throw invalid(
    'cron',
    'looks like an AWS schedule, whose sixth field is the year, but here six fields start with the second. Write ' +
      "only minute, hour, day, month and weekday, with weekdays as names, such as '0 12 ? * MON'",
  )
}

function dayFieldsOf(fields: readonly string[]): { readonly day: string; readonly weekday: string } {
  const [day = '*', , weekday = '*'] = fields.slice(fields.length === 5 ? 2 : 3)
  return { day, weekday }
}

/** Whether both day fields restrict the day, and no `+` says how to combine them. */
function hasTwoDayRules(fields: readonly string[]): boolean {
  const { day, weekday } = dayFieldsOf(fields)
  return !/^[*?]$/.test(day) && !/^(?:[*?]$|\+)/.test(weekday)
}

/** In a crontab, a day matches if either day field does, unless one of them starts with `*`. */
function needsBothDays(fields: readonly string[]): boolean {
  return hasTwoDayRules(fields) && Object.values(dayFieldsOf(fields)).some((field) => field.startsWith('*'))
}

function checkDays(cron: string, fields: readonly string[], { invalid, ambiguous, warn }: CronChecks): void {
  const { day, weekday } = dayFieldsOf(fields)
  const quoted = JSON.stringify(cron)
  if (openStep.test(weekday))
    throw invalid(
      'cron',
      `${quoted} has a weekday step without an end, which schedulers read differently: list the days`,
    )
  // Quartz numbers the weekdays from 1 for Sunday, has no 0, and needs `?` as the day of the month.
  const numbers: readonly string[] = weekday.replaceAll(/[#/]\d+/g, '').match(/\d+/g) ?? []
  if (fields.length > 5 && day === '?' && numbers.length > 0 && !numbers.includes('0')) {
    const why = `${quoted} has a weekday number, and 1 is Sunday in Quartz but Monday here and in Spring: write names such as MON`
    // Spring has no year. No cluster has stored an expression with a year or an open step.
    if (fields.length === 7 || openStep.test(cron)) throw invalid('cron', why)
    ambiguous('cron', why)
  }
  if (fields.length === 6 && /\*\/(?!1\b)/.test(weekday))
    ambiguous(
      'cron',
      `${quoted} has a weekday step, which counts from Sunday here but from Monday in Spring: list the days`,
    )
  if (needsBothDays(fields))
    warn(
      `${quoted} runs on days that match both day fields, as in a crontab, but some schedulers need only one to match. ` +
        'Put + before the weekday to confirm this, or replace * with a range if either field should suffice',
    )
  else if (hasTwoDayRules(fields))
    warn(
      `${quoted} runs on days that match either day field, as in a crontab, but Spring, Celery and APScheduler need ` +
        'both to match. Put + before the weekday to require both. If either should suffice, no change is needed',
    )
}

/** A format takes memory outside the heap, which the garbage collector is slow to free, so each zone has only one. */
const zoneFormats = new Map<string, Intl.DateTimeFormat>()

/** Returns the name of a valid zone in lowercase, because Croner keeps a date format for each spelling. */
function zoneOf(timeZone: unknown, { invalid, mustBe, ambiguous }: CronChecks): string {
  const rule = "the name of a time zone, such as 'Europe/Berlin'"
  if (typeof timeZone !== 'string') throw mustBe('timeZone', rule, timeZone)
  const zone = timeZone.toLowerCase()
  // The first format of a process takes 20 ms.
  if (zone === 'utc') return zone
  let format: Intl.DateTimeFormat
  try {
    format = formatOf(zone)
  } catch {
    throw mustBe('timeZone', rule, timeZone)
  }
  const why = (): string =>
    `the abbreviation ${timeZone} is ambiguous, and Node.js reads it as ${format.resolvedOptions().timeZone}: use ${rule}`
  if (misleadingZones.test(timeZone)) throw invalid('timeZone', why())
  if (ambiguousZones.test(timeZone)) ambiguous('timeZone', why())
  return zone
}

/** Returns a format that shows the zone's offset from UTC. */
function formatOf(timeZone: string): Intl.DateTimeFormat {
  const key = timeZone.toLowerCase()
  const zone = zoneFormats.get(key) ?? new Intl.DateTimeFormat('en', { timeZone: key, timeZoneName: 'longOffset' })
  zoneFormats.set(key, zone)
  return zone
}

/** Returns what the clocks of a valid time zone show at `time`, as a time in UTC. */
export function localTimeIn(timeZone: string, time: number): number {
  return time + offsetAt(timeZone, time)
}

function offsetAt(zone: string, time: number): number {
  const [, sign = '+', hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(formatOf(zone).format(time)) ?? []
  return (sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes))
}

/**
 * If daylight saving time skips the local time and the rest of its day, as in Greenland, returns the moment at which the
 * next day starts. Croner runs a skipped time at the end of the gap only if that is on the same day.
 */
function endOfLateGap(zone: string, local: number | null): number | null {
  if (local === null) return null
  const midnight = (Math.floor(local / dayMs) + 1) * dayMs
  const end = midnight - offsetAt(zone, midnight + dayMs)
  const gapMs = offsetAt(zone, end) - offsetAt(zone, end - 1)
  return local >= midnight - gapMs ? end : null
}
