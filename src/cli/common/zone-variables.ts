// Checks the environment variables through which a user may expect to choose the time zone of a schedule.
import { printable } from '../output/table.ts'
import { Failure } from './failures.ts'

const utcNames = /^:?(?:Etc\/)?(?:UTC|GMT)0?$/i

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
