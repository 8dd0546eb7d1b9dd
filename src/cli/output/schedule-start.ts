// What `holdfast schedule` checks and prints when it starts, so that a misread expression or time zone is visible at once.
import { Failure } from '../common/failures.ts'
import { printable } from './table.ts'

const utcNames = /^:?(?:Etc\/)?(?:UTC|GMT)0?$/i

/** `times` are those of the next runs. They are shown with their weekdays, on which cron dialects disagree. */
export function describeNextRuns(job: string, times: readonly Date[], timeZone: string): readonly string[] {
  const summary = `scheduled ${printable(job)}; the next run is due at ${times[0]?.toISOString() ?? 'no time'}`
  if (times.length === 0) return [summary]
  return [
    summary,
    `next runs in the time zone ${timeZone}: ${times.map((time) => localTime(time, timeZone)).join(', ')}`,
  ]
}

/**
 * Checks the environment of a schedule that has no time zone, and returns a warning or null. Cron reads these variables,
 * but a schedule does not, because all of its hosts must compute the same times. CRON_TZ is set only to choose the times
 * of jobs, so it is an error. Many hosts set TZ for their logs.
 */
export function checkZoneVariables({ CRON_TZ: cronZone, TZ: hostZone }: NodeJS.ProcessEnv): string | null {
  if (!meansUtc(cronZone))
    throw new Failure(
      'usage',
      `CRON_TZ=${printable(cronZone ?? '')} is set, but a schedule takes its time zone only from --time-zone. ` +
        'Pass that zone or UTC, the same on all hosts. Nothing was started',
    )
  if (meansUtc(hostZone)) return null
  return `warning: TZ=${printable(hostZone ?? '')} is ignored, and the schedule uses UTC. Set --time-zone to choose the zone`
}

function meansUtc(zone = ''): boolean {
  return zone.trim() === '' || utcNames.test(zone.trim())
}

function localTime(time: Date, timeZone: string): string {
  const weekday = time.toLocaleDateString('en-US', { timeZone, weekday: 'short' })
  const date = time.toLocaleDateString('en-US', { timeZone, year: 'numeric', month: 'short', day: 'numeric' })
  return `${weekday} ${date.replace(',', '')} ${time.toLocaleTimeString('en-US', { timeZone, hourCycle: 'h23' })}`
}
