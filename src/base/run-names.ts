// Recognizes the names of job runs that are dates or times. The lock table depends on these functions, so changing them
// requires a new cluster version.

const month = '(?:0[1-9]|1[0-2])'
const day = String.raw`(?:0[1-9]|[12]\d|3[01])`
const week = String.raw`W(?:0[1-9]|[1-4]\d|5[0-3])(?:-[1-7])?`
const time = String.raw`(?:[01]\d|2[0-4])(?::?[0-5]\d(?::?[0-6]\d(?:[.,]\d+)?)?)?(?:Z|[+-]\d\d(?::?\d\d)?)?`
const dateOrTime = new RegExp(
  String.raw`^\d{4}(?:-${month}(?:-${day}(?:[T ]${time})?)?|-${week}|${month}${day}T${time})$`,
)

/**
 * Whether the whole name is an ISO 8601 month, week, date, or date and time. Names of digits alone do not count,
 * because migrations are numbered like that.
 */
export function isDateOrTime(name: string): boolean {
  return dateOrTime.test(name)
}

/** Whether the name has the form that `schedule` gives its runs, such as `2026-12-24T23:59:00Z`. */
export function isScheduledName(name: string): boolean {
  return /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{3})?Z$/.test(name)
}

/**
 * Names a run that an operator requests at this Unix time, such as `2026-12-24T10:15:32+00:00`. It is a valid time, but
 * no scheduler can mistake it for a scheduled one.
 */
export function extraRunName(timeMs: number): string {
  return `${new Date(timeMs).toISOString().slice(0, 19)}+00:00`
}

/** Whether the name has the form that `extraRunName` gives it. */
export function isExtraRunName(name: string): boolean {
  return name.endsWith('+00:00') && isSchedulerName(name)
}

/** Whether the run is one that schedulers execute: a scheduled run or an extra one. */
export function isSchedulerName(name: string): boolean {
  return isDateOrTime(name) && isScheduledName(name.replace(/\+00:00$/, 'Z'))
}
