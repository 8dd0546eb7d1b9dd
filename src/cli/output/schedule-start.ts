// What `holdfast schedule` prints when it starts, so that a misread expression or time zone is visible at once.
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

/** Cron reads these variables. A schedule ignores them, because all of its hosts must compute the same times. */
export function ignoredZoneWarnings(variables: NodeJS.ProcessEnv): readonly string[] {
  return ['CRON_TZ', 'TZ'].flatMap((name) => {
    const zone = variables[name]?.trim() ?? ''
    if (zone === '' || utcNames.test(zone)) return []
    return `warning: ${name}=${printable(zone)} is ignored, and the schedule uses UTC. Set --time-zone to choose the zone`
  })
}

function localTime(time: Date, timeZone: string): string {
  const weekday = time.toLocaleDateString('en-US', { timeZone, weekday: 'short' })
  const date = time.toLocaleDateString('en-US', { timeZone, year: 'numeric', month: 'short', day: 'numeric' })
  return `${weekday} ${date.replace(',', '')} ${time.toLocaleTimeString('en-US', { timeZone, hourCycle: 'h23' })}`
}
