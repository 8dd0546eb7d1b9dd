// Checks the environment variables through which a user may expect to choose the time zone of a schedule.
import { existsSync, realpathSync } from 'node:fs'
import { isUnchangedByOffsets } from '../../client/internal.ts'
import { printable } from '../output/table.ts'
import { Failure } from './failures.ts'

const utcNames = /^:?(?:Etc\/)?(?:UTC|GMT)(?:[+-]?00?(?::00)?)?$/i
/** Every zone differs from UTC by a multiple of this, so it stands for a zone that is unknown. */
const offsetStepMinutes = 15
const weeksPerYear = 53

/**
 * Checks the environment of a cron expression that has no time zone. Cron reads these variables, but a schedule does not,
 * because all of its hosts must compute the same times. CRON_TZ is set only to choose the times of jobs. Many hosts set
 * TZ for their logs, so it is an error only if the expression has other times in that zone.
 */
export function checkZoneVariables(
  cron: string,
  { CRON_TZ: cronZone = '', TZ: hostZone = '' }: NodeJS.ProcessEnv,
): void {
  if (!meansUtc(cronZone)) throw zoneFailure('CRON_TZ', cronZone)
  if (!meansUtc(hostZone) && !isUnchangedByOffsets(cron, offsetsOf(hostZone))) throw zoneFailure('TZ', hostZone)
}

function meansUtc(zone: string): boolean {
  return zone.trim() === '' || utcNames.test(zone.trim())
}

/** Returns the offsets from UTC, in minutes, that the zone in a TZ variable has during the coming year. */
function offsetsOf(variable: string): ReadonlySet<number> {
  const value = variable.trim().replace(/^:/, '')
  const path = value.startsWith('/') && existsSync(value) ? realpathSync(value) : value
  try {
    const now = Temporal.Now.zonedDateTimeISO(path.replace(/^.*\/zoneinfo\//, ''))
    return new Set(Array.from({ length: weeksPerYear }, (_, weeks) => now.add({ weeks }).offsetNanoseconds / 60e9))
  } catch {
    // The variable has a rule of its own, such as `CET-1CEST`, or names a copy of a zone's file.
    return new Set([offsetStepMinutes])
  }
}

function zoneFailure(name: string, value: string): Failure {
  return new Failure(
    'usage',
    `${name}=${printable(value)} is set, but a schedule takes its time zone only from --time-zone. ` +
      'Pass that zone or UTC, the same on all hosts. Nothing was started',
  )
}
