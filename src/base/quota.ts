// The rule by which identities share a limited resource: an identity may use at most nine tenths of what the others
// leave free. The remaining tenth is the reserve.
//
// The largest user of a pool is therefore always the first to be rejected, and every smaller one can still grow. A fixed
// share for each identity would waste the pool in a cluster with one tenant. A fixed reserve for small identities would
// let the largest tenant stop the second largest.
//
// The lock table applies this rule, so changing it requires a new cluster version.

/** The usage of one pool, as it concerns one identity. */
export interface PoolUsage {
  /** What the identity uses. */
  readonly own: number
  /** What all identities use together, including this one. */
  readonly total: number
  readonly max: number
}

/** The usage at which the identity gets no more of the pool. It is 0 only if the others have filled the pool. */
export function quotaOf({ own, total, max }: PoolUsage): number {
  const others = Math.max(0, total - own)
  return Math.max(0, Math.ceil(((max - others) * 9) / 10))
}

export function isAtQuota(usage: PoolUsage): boolean {
  return usage.own >= quotaOf(usage)
}
