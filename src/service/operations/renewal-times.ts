// Tells a client when to renew its lease next. The responding node derives that time from a command's outcome, so it is
// not replicated state. A renewal is due when two thirds of the TTL are left, which allows for an election and retries.

interface Lease {
  readonly ttlMs: number
  readonly validForMs: number
  readonly maxValidForMs?: number | undefined
}

/**
 * `renewInMs` for a new grant or session. It is later than a third of the TTL if the request waited in a queue, and
 * earlier if a retry finds the lease partly used.
 */
export function firstRenewalMs(lease: Lease): number {
  const isAtHoldLimit = lease.maxValidForMs !== undefined && lease.validForMs >= lease.maxValidForMs
  return isAtHoldLimit ? nextRenewalMs(lease) : Math.max(0, untilDueMs(lease))
}

/**
 * `renewInMs` for a lease that was extended as far as possible. If less than the TTL is left, the lock is near its
 * maximum hold time. Renewals then only detect a revocation, so they keep their usual interval.
 */
export function nextRenewalMs(lease: Lease): number {
  return Math.max(Math.floor(lease.ttlMs / 3), untilDueMs(lease))
}

function untilDueMs({ ttlMs, validForMs }: Lease): number {
  return validForMs - Math.ceil((ttlMs * 2) / 3)
}
