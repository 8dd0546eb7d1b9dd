// The frame in which members tell each other twice a second how fast they are (node/health). It influences which member
// leads and which are ready, but never what is committed. All times are in whole milliseconds.
import { slownessCauses } from '../base/enums.ts'
import type { SlownessCause } from '../base/enums.ts'
import { count, flag } from './fields.ts'
import { addedLater, enumAsText, layoutOf, orNull, rowOf } from './layout.ts'
import type { Kinds } from './layout.ts'

/** The duration of a log write, the longest pause of the process, and the round trip to the fastest quorum. */
export type Delays = Readonly<Record<SlownessCause, number>>

export interface UsualDelays extends Delays {
  /** The longest delay of a disk or CPU among the sender and its fastest quorum. */
  readonly local: number
}

export interface HealthReport {
  readonly kind: 'healthReport'
  /** The sender's monotonic time. */
  readonly sentAt: number
  /** The receiver's last `sentAt`, plus the time since it arrived. The rest of its age is the round-trip time. */
  readonly echo: number | null
  /** How long the sender's event loop has recently kept input waiting, which is not the fault of the link. */
  readonly lagMs: number
  /** The latest delay of the sender's disk or CPU. */
  readonly localMs: number
  /** The usual longest delay of the sender and its fastest quorum; null if too few voters report to it. */
  readonly delayMs: number | null
  /** Why the sender is slow; null if it is not. */
  readonly cause: SlownessCause | null
  readonly canLead: boolean
  /** The delay that the sender got rid of by handing over leadership, or 0. */
  readonly relievedMs: number
  /** Null if `delayMs` is. */
  readonly delays: UsualDelays | null
}

export const healthFrames: Kinds<HealthReport> = {
  healthReport: [
    37,
    {
      sentAt: count,
      echo: orNull(count),
      lagMs: count,
      localMs: count,
      delayMs: orNull(count),
      cause: orNull(enumAsText(slownessCauses)),
      canLead: flag,
      relievedMs: count,
      delays: addedLater(
        orNull(rowOf(layoutOf<UsualDelays>({ disk: count, cpu: count, link: count, local: count }))),
        null,
      ),
    },
  ],
}
