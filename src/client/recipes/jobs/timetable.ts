// Turns the `when` of a schedule into its timetable.
import { isSameExpression } from '../../../base/schedule-expression.ts'
import type { ScheduleExpression } from '../../../base/schedule-expression.ts'
import { parseCron } from '../../../scheduling/jobs/cron.ts'
import type { CronChecks } from '../../../scheduling/jobs/cron.ts'
import { announceable } from '../../../scheduling/jobs/plan.ts'
import { cached, runNameOf, whyUnusable } from '../../../scheduling/jobs/timetable.ts'
import type { Timetable } from '../../../scheduling/jobs/timetable.ts'
import { invalid, isHoldfastError, mustBe } from '../../types/errors.ts'
import type { When } from '../../types/jobs.ts'

const optionNames = { cron: 'when', timeZone: 'when.timeZone' } as const

const cronChecks: CronChecks = {
  invalid: (setting, rule, cause) => invalid(optionNames[setting], rule, cause),
  mustBe: (setting, rule, given) => mustBe(optionNames[setting], rule, given),
  ambiguous: (setting, rule) => {
    throw invalid(optionNames[setting], rule)
  },
  warn: (message) => process.emitWarning(message, { type: 'HoldfastWarning', code: 'HOLDFAST_AMBIGUOUS_SCHEDULE' }),
}

/** Applies the `timeZone` option of `schedule`. Throws `invalid_option` if it would have no effect. */
export function inTimeZone(when: When, timeZone: string | undefined): When {
  if (timeZone === undefined) return when
  if (typeof when === 'string') return { cron: when, timeZone }
  throw invalid(
    'timeZone',
    'applies only to a cron expression that is given alone, not to a function or { cron, timeZone }',
  )
}

/** Throws `invalid_option` if `when` is malformed, never fires after `from`, or fires too often. */
export function timetableOf(when: When, from: number, shared = new SharedTimetables()): Timetable {
  if (typeof when === 'function') return usable(cached(ofFunction(when)), { from, cron: null })
  const expression = expressionIn(when)
  return usable(shared.of(expression), { from, cron: expression.cron })
}

function usable(next: Timetable, source: { from: number; cron: string | null }): Timetable {
  const fault = whyUnusable(next, source)
  if (fault !== null) throw invalid('when', fault)
  return next
}

/** Throws `invalid_option`. */
export function cronTimetableOf(when: Exclude<When, Function>): Timetable {
  return parseCron(expressionIn(when), cronChecks)
}

/** Lets the schedules of one expression share its timetable, which takes up to 1 ms to build and check, and 160 KiB. */
export class SharedTimetables {
  readonly #inUse = new Map<string, WeakRef<Timetable>>()
  readonly #unused = new FinalizationRegistry<string>((key) => {
    if (this.#inUse.get(key)?.deref() === undefined) this.#inUse.delete(key)
  })

  /** Throws `invalid_option`. */
  of(expression: ScheduleExpression): Timetable {
    // The zone has not been checked yet, and may be any value.
    const key = JSON.stringify([expression.cron, typeof expression.timeZone === 'string' && expression.timeZone])
    const known = this.#inUse.get(key)?.deref()
    if (known !== undefined) return known
    const timetable = cached(cronTimetableOf(expression))
    this.#inUse.set(key, new WeakRef(timetable))
    this.#unused.register(timetable, key)
    return timetable
  }
}

function expressionIn(when: Exclude<When, Function>): ScheduleExpression {
  const given = typeof when === 'string' ? { cron: when, timeZone: 'UTC' } : { ...when }
  if (typeof given.cron !== 'string') throw mustBe('when', 'a cron expression, { cron, timeZone }, or a function', when)
  const unknown = Object.keys(given).find((key) => key !== 'cron' && key !== 'timeZone')
  if (unknown !== undefined) {
    const advice = /^(?:tz|time_?zone|zone)$/i.test(unknown)
      ? 'did you mean timeZone?'
      : 'pass only cron and timeZone here'
    throw invalid(`when.${unknown}`, `there is no such option; ${advice}`)
  }
  return given
}

/** Returns the expression to announce for a valid `when`. */
export function expressionOf(when: When): ScheduleExpression | null {
  if (typeof when === 'function') return null
  const { cron, timeZone } = typeof when === 'string' ? { cron: when, timeZone: 'UTC' } : when
  return announceable({ cron, timeZone })
}

/** A job has two stored expressions, and each is evaluated in its own zone and in UTC. */
const storedTimetablesMax = 4

/** Returns a parser for the expressions that are stored with one job. */
export function createStoredParser(): (expression: ScheduleExpression) => Timetable | null {
  let recent: readonly { readonly expression: ScheduleExpression; readonly timetable: Timetable | null }[] = []
  return (expression) => {
    const known = recent.find((each) => isSameExpression(each.expression, expression))
    if (known !== undefined) return known.timetable
    const timetable = parseStored(expression)
    recent = [{ expression, timetable }, ...recent].slice(0, storedTimetablesMax)
    return timetable
  }
}

function parseStored(expression: ScheduleExpression): Timetable | null {
  try {
    // The scheduler that has announced the expression has received its warnings, and its times count as they were read.
    return cached(parseCron(expression, { ...cronChecks, ambiguous: () => {}, warn: () => {} }))
  } catch (error) {
    if (isHoldfastError(error)) return null
    throw error
  }
}

function ofFunction(when: (after: Date) => unknown): Timetable {
  const ask: Timetable = (after) => {
    const time = when(new Date(after))
    if (time === null) return null
    if (time instanceof Date && time.getTime() > after) return time.getTime()
    throw mustBe('when', `a function that returns null or a Date later than ${runNameOf(after)}`, time)
  }
  return (after) => {
    const time = ask(after)
    if (time === null || ask(time - 1) === time) return time
    throw invalid(
      'when',
      'must return fixed times, such as full hours: a relative time such as "an hour later" differs between machines',
    )
  }
}
