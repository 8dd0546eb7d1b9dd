// How a caller wants to hold a lock: alone, with others, or with some of its permits.
import type { Static } from 'typebox'
import type { Terms } from '../lockfsm/state/terms.ts'
import { defaultMode } from '../base/enums.ts'
import type { AcquireBody } from '../api/index.ts'
import { InvalidRequest } from './problem.ts'

/** Throws InvalidRequest if the fields contradict each other. */
export function termsIn(body: Static<typeof AcquireBody>): Omit<Terms, 'once'> {
  const { mode, permits, limit, minHoldMs = 0, maxHoldMs = 0, lockDelayMs = 0 } = body
  if (maxHoldMs > 0 && maxHoldMs < minHoldMs) throw new InvalidRequest('maxHoldMs', 'must be at least `minHoldMs`')
  if (mode === 'permits' || (mode === undefined && limit !== undefined)) {
    if (limit === undefined) throw new InvalidRequest('limit', 'must say how many permits there are in all')
    if (permits !== undefined && permits > limit) throw new InvalidRequest('permits', 'must be at most `limit`')
    return { mode: 'permits', permits: permits ?? 1, limit, others: null, minHoldMs, maxHoldMs, lockDelayMs }
  }
  if (limit !== undefined) throw new InvalidRequest('limit', `makes no sense in mode ${mode}`)
  if (permits !== undefined) throw new InvalidRequest('permits', 'makes sense only with `limit`')
  return { mode: mode ?? defaultMode, permits: 0, limit: 0, others: null, minHoldMs, maxHoldMs, lockDelayMs }
}
