// Keeps leadership from moving in circles (H93). Load can make any leader slow, for example under equal CPU quotas. The
// former leader then recovers, while its successor becomes slow for the same cause. So a former leader reports the delay
// that it got rid of, and a successor that is not clearly worse off stays.
import type { SlownessCause } from '../../base/enums.ts'
import type { Excess } from './delays.ts'

/** A successor that is not slow for this long shows that the load was not the cause. */
const probationMs = 30_000
/** After this time a slow successor hands over anyway, as it may have a fault of its own. */
const holdMaxMs = 600_000

export class LastHandover {
  #last: { readonly excess: Excess; readonly at: number; until: number } | null = null

  offered(excess: Excess, now: number): void {
    // All members write the same entries, so a slow disk is never due to leading.
    if (excess.cause !== 'disk') this.#last = { excess, at: now, until: now + probationMs }
  }

  /** Call it in every sample, with the cause for which another node that leads is slow. Returns the delay to report. */
  sample(leaderCause: SlownessCause | null, now: number): number {
    const last = this.#last
    if (last === null || now >= last.until) return 0
    if (leaderCause !== null) last.until = Math.min(now + probationMs, last.at + holdMaxMs)
    return leaderCause === null || leaderCause === last.excess.cause ? Math.round(last.excess.ms) : 0
  }
}
