// Formats locks, holders, waiters and sessions for `ls`, `show`, `sessions` and `top`. Older clusters do not report
// whether a holder is alive or what blocks a waiter; those cells are then empty.
import type { Holder } from '../client/shared/errors.ts'
import type { SeveralWaiter, Waiter } from '../client/shared/types.ts'
import type { LockSummary } from './connection.ts'
import { durationText } from './durations.ts'

const reasons = new Map([
  ['holder', 'the holder'],
  ['permits', 'free permits'],
  ['rest', 'the end of the rest'],
  ['queue', 'those ahead'],
])

/** Counts a lock's waiters: those in its queue plus the multi-lock waiters, which are not queued. */
export function waiterCount({ queueLength, severalCount = 0 }: LockSummary): number {
  return queueLength + severalCount
}

export function holderState({ mode, alive, silentMs = 0, expiresInMs, endsInMs, revoked }: Holder): string | null {
  if (mode === 'resting') return `rests for ${durationText(expiresInMs)} more`
  if (revoked === true) return `revoked, ends within ${durationText(expiresInMs)}`
  if (alive === false) return `silent for ${durationText(silentMs)}, expires in ${durationText(expiresInMs)}`
  const end = endsInMs === undefined ? null : `ends within ${durationText(endsInMs)}`
  if (alive === undefined) return end
  return `alive, ${end ?? `renewed ${durationText(silentMs)} ago`}`
}

export function waitsForText(waiter: Waiter | SeveralWaiter): string | null {
  if ('busy' in waiter) return waiter.busy.length === 0 ? 'another lock' : waiter.busy.join(', ')
  const { waitsFor } = waiter
  return waitsFor === undefined ? null : (reasons.get(waitsFor) ?? waitsFor)
}

export function givesUpText({ waitEndsInMs, attended }: Waiter): string | null {
  if (waitEndsInMs === undefined) return null
  return `in ${durationText(waitEndsInMs)}${attended === false ? ' (not connected)' : ''}`
}
