// What `holdfast schedule` prints when it starts, so that a misread expression or time zone is visible at once.
import { printable } from './table.ts'

/** `times` are those of the next runs. They are shown with their weekdays, on which cron dialects disagree. */
export function describeNextRuns(job: string, times: readonly Date[], timeZone: string): readonly string[] {
  const summary = `scheduled ${printable(job)}; the next run is due at ${times[0]?.toISOString() ?? 'no time'}`
  if (times.length === 0) return [summary]
  return [
    summary,
    `next runs in the time zone ${timeZone}: ${times.map((time) => localTime(time, timeZone)).join(', ')}`,
  ]
}

function localTime(time: Date, timeZone: string): string {
  const weekday = time.toLocaleDateString('en-US', { timeZone, weekday: 'short' })
  const date = time.toLocaleDateString('en-US', { timeZone, year: 'numeric', month: 'short', day: 'numeric' })
  return `${weekday} ${date.replace(',', '')} ${time.toLocaleTimeString('en-US', { timeZone, hourCycle: 'h23' })}`
}
