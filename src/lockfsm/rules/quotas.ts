// The quotas of an identity in the lock table: its configured limit of records, and its share of each pool that all
// identities have in common (base/quota.ts). Quotas are checked only before a command stores something new, so they
// never end a grant or reject its renewal.
import type { ClusterTime } from '../../base/ids.ts'
import { isAtQuota, quotaOf } from '../../base/quota.ts'
import type { PoolUsage } from '../../base/quota.ts'
import { nextBucketExpiry } from '../dedup/tombstones.ts'
import type { Actor } from '../state/command.ts'
import { jobsMax } from '../state/jobs.ts'
import type { QuotaLimit, Rejection } from '../state/outcome.ts'
import type { LockState, Usage } from '../state/state.ts'
import { noUsage, usedBy, usedBytes } from '../state/usage.ts'
import { since } from '../state/version.ts'
import { headroomBytes } from './memory-limit.ts'
import { multiLockLimits } from './multi-lock.ts'
import { rejected } from './results.ts'
import { keptBytesMax } from './run-history.ts'

interface Pool {
  /** The name of the limit in a rejection. */
  readonly limit: QuotaLimit
  readonly usage: (state: LockState, own: Readonly<Usage>) => PoolUsage
}

export const pools = {
  memory: {
    limit: 'memory',
    usage: (state, { bytes }) => ({
      own: bytes,
      total: usedBytes(state) + headroomBytes,
      max: state.memoryLimit ?? Infinity,
    }),
  },
  tombstones: {
    limit: 'remembered',
    // Live records count in advance, because no quota may reject the release that turns one into a tombstone.
    usage: (state, { tombstones, records }) => ({
      own: tombstones + records,
      total: state.tombstones.count + records,
      max: state.limits.rememberedMax,
    }),
  },
  jobs: { limit: 'jobs', usage: (state, { jobs }) => ({ own: jobs, total: state.jobs.byName.size, max: jobsMax }) },
  kept_runs: {
    limit: 'keptRuns',
    usage: (state, { keptBytes }) => ({ own: keptBytes, total: state.jobs.keptBytes, max: keptBytesMax(state) }),
  },
  sessions: {
    limit: 'sessions',
    usage: (state, { sessions }) => ({ own: sessions, total: state.sessions.size, max: state.limits.sessionsMax }),
  },
  sessionless: {
    limit: 'sessionless',
    usage: (state, { sessionless }) => ({
      own: sessionless,
      total: state.sessionless.size,
      max: state.limits.sessionlessMax,
    }),
  },
  multi_lock_waits: {
    limit: 'severalAwaited',
    usage: (state, { multiLockWaits }) => ({
      own: multiLockWaits,
      total: state.multiLockWaits.count,
      max: multiLockLimits.awaitedMax,
    }),
  },
} as const satisfies Readonly<Record<string, Pool>>

/** Returns a rejection if `added` more sessions or requests would exceed the actor's limit. */
export function checkIdentityQuota(state: LockState, by: Actor | undefined, added = 1): Rejection | null {
  if (by === undefined || by.identity === null || by.limit === null) return null
  if (usedBy(state, by.identity) + added <= by.limit) return null
  return rejected({ code: 'quota_exceeded', limit: 'identity', max: by.limit, identity: by.identity })
}

/** Returns a rejection if the actor has used up its share of the pool. */
export function checkShare(state: LockState, by: Actor | undefined, pool: Pool): Rejection | null {
  if (by === undefined || by.identity === null || by.limit === null || state.version < since.quotas) return null
  const { identity } = by
  const usage = pool.usage(state, state.accounts.get(identity) ?? noUsage)
  if (!isAtQuota(usage)) return null
  return rejected({ code: 'quota_exceeded', limit: pool.limit, max: quotaOf(usage), identity })
}

/** Whether the identity has used up its share of the pool, whether or not any node enforces that. */
export function isShareUsedUp(state: LockState, identity: string | null, pool: Pool): boolean {
  return isAtQuota(pool.usage(state, (identity === null ? null : state.accounts.get(identity)) ?? noUsage))
}

/** Checks the shares that every new record needs: memory now, and a tombstone when it ends. */
export function checkRecordShares(state: LockState, by: Actor | undefined): Rejection | null {
  return checkShare(state, by, pools.memory) ?? checkShare(state, by, pools.tombstones)
}

/**
 * Returns when tombstones are next dropped, if an identity is waiting for that. Cluster time advances only while a
 * deadline is pending, so without this one an identity that has filled its share with tombstones would never regain it.
 */
export function nextShareRelease(state: LockState): ClusterTime | null {
  for (const account of state.accounts.values()) {
    if (account.tombstones === 0) continue
    if (isAtQuota(pools.memory.usage(state, account)) || isAtQuota(pools.tombstones.usage(state, account)))
      return nextBucketExpiry(state.tombstones)
  }
  return null
}
