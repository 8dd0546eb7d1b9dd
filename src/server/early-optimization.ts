// Makes V8 optimize a function after about a hundred calls instead of thousands, while the node has time to spare. A quiet
// node runs its hottest code 13 times per second, and would otherwise use about a quarter more CPU time in its first minutes.
//
// A burst makes thousands of functions due at once. Where CPU time is short, V8's four compiler threads would then take
// three quarters of it from the event loop, for long enough to cost elections and leases (L5).
import { setFlagsFromString } from 'node:v8'

const checkEveryMs = 250
/** Time in which the event loop waits for a core also counts toward its utilization. */
const busyUtilization = 0.8
const calmChecksToResume = 8

export interface Threshold {
  readonly flag: string
  readonly early: number
  readonly standard: number
}

/** V8 prints an error for a flag that it does not know, so untested versions keep their defaults. */
export function optimizationThresholds(v8Version: string): readonly Threshold[] {
  if (!v8Version.startsWith('14.')) return []
  return [
    { flag: '--invocation-count-for-maglev', early: 30, standard: 400 },
    { flag: '--invocation-count-for-turbofan', early: 150, standard: 3000 },
    { flag: '--minimum-invocations-after-ic-update', early: 30, standard: 500 },
  ]
}

/** A replay of the log is hot enough with the standard thresholds, and the early ones would add 8 % to its CPU time. */
export function optimizeEarlyWhileCalm(isReplayed: () => boolean): void {
  let isEarly = false
  let calmChecks = calmChecksToResume
  let lastCheck = performance.eventLoopUtilization()

  function update(): void {
    const shouldBeEarly = calmChecks >= calmChecksToResume && isReplayed()
    if (shouldBeEarly === isEarly) return
    isEarly = shouldBeEarly
    for (const { flag, early, standard } of optimizationThresholds(process.versions.v8))
      setFlagsFromString(`${flag}=${isEarly ? early : standard}`)
  }

  function check(): void {
    const current = performance.eventLoopUtilization()
    const { utilization } = performance.eventLoopUtilization(current, lastCheck)
    lastCheck = current
    calmChecks = utilization < busyUtilization ? calmChecks + 1 : 0
    update()
  }

  update()
  setInterval(check, checkEveryMs).unref()
}
