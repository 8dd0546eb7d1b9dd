// The cluster versions that this release supports. All replicas must apply an entry identically, whichever release they
// run. A change to what `apply` does with a command, to a constant that it uses, to the contents of a record or to the
// events of an entry therefore needs a cluster version that has not been released yet. This includes bug fixes. Add an
// entry to `since`, and keep the old behavior while `state.version` is lower.
//
//   version  release  changes
//   1        0.1.0    exclusive locks and sessions
//   2        0.2.0    cooldown after a grant (`minHoldMs`); polling without a session (`pollMs`)
//   3        0.2.0    read-write locks and semaphores; tombstones of released grants are stored in blocks
//   4        0.2.0    multi-locks, jobs, maximum hold time, lock delay, proclaim, owners, the memory limit and membership
//                     changes; a rejected acquire no longer claims its session
//   5        0.3.0    revocation; a session renewal lists the grants that were taken from the session; bounded
//                     work per entry; the quarantine and the kept job runs of a restored cluster; shares of the table per identity; request ids scoped by identity; Redis keys
//                     jobs: backoff, confirmed grants, interruptions, causes, and a share of memory for the history
//                     a waiter on a multiplexed connection counts less toward the memory limit
//   6        0.4.0    a write to Redis keys is valid only in one term and up to a time
//                     jobs: schedules, and the runs that operators request
//                     the cleanup of a large session ends the grants that have waiters first
//                     an operator's cancellation spares the grants of other identities
//                     a waiter moves to plain HTTP only if there is memory for its call
//                     the quarantine can last longer for some lock names
//   7        0.5.0    members exchange health reports; pauses; replicated identities
//                     jobs: an attempt that an operator added survives an interruption; a retry defaults to the run
//                     that began last
//                     a partition group is remembered until it is retired
//   8        0.7.0    appends to the log are synced to a journal; members report missing issuer keys in a field
//                     the rules of the lock table do not change
//   9        0.8.0    jobs: a schedule has its cron expression and time zone, and those that it had before
//                     members report their preferred leaders
//   10       1.1.0    jobs: the job with the most bytes in the oldest quarter of the dated runs loses a run first; the
//                     dated run with the greatest name is protected like the one that began last
//   11       2.0.0    a session keeps the grant of a request whose queue position a response has reported; reads and
//                     events do not show an unclaimed grant as held
//                     jobs: a job's latest run is never evicted; a release without an outcome gives the run up
//                     a pause shortens an earlier one only on request, and can name one lock that ends in `*` or `/`
//                     a cluster that is bootstrapped at this version starts its counters from the clock
//   12       3.0.0    a cancellation without a session reports that a session has a request with its id
//                     jobs: a repeated release reports that it gave the run up, and can still complete it
import { asClusterVersion } from '../../base/ids.ts'

/** The newest cluster version that this release supports. */
export const newestClusterVersion = asClusterVersion(12)

/**
 * The oldest cluster version at which this release serves commands. Lower versions exist only in stored data: the lock
 * table replays them, and the leader then upgrades the cluster to this one. It must be below the newest version, because
 * that is how a node tells the members with this release from the others (src/node/operators/finalizations.ts).
 */
export const oldestServedVersion = asClusterVersion(11)

/** The first cluster version that has each feature. */
export const since = {
  pollWithoutSession: asClusterVersion(2),
  releaseBlocks: asClusterVersion(3),
  holdingRules: asClusterVersion(4),
  rejectionsChangeNothing: asClusterVersion(4),
  revoke: asClusterVersion(5),
  runHistory: asClusterVersion(5),
  boundedWork: asClusterVersion(5),
  quotas: asClusterVersion(5),
  scopedRequestIds: asClusterVersion(5),
  multiplexedWaits: asClusterVersion(5),
  awaitedGrantsFirst: asClusterVersion(6),
  cancelSparesGrants: asClusterVersion(6),
  checkedTransportChange: asClusterVersion(6),
  scopedQuarantine: asClusterVersion(6),
  pauses: asClusterVersion(7),
  identities: asClusterVersion(7),
  lastingRetries: asClusterVersion(7),
  lostGroups: asClusterVersion(7),
  scheduleExpressions: asClusterVersion(9),
  fairEviction: asClusterVersion(10),
  keptPauses: asClusterVersion(11),
  clockCounters: asClusterVersion(11),
  lastingSessionGrants: asClusterVersion(11),
  hiddenUnclaimedGrants: asClusterVersion(11),
  lastingLatestRuns: asClusterVersion(11),
  explicitOutcomes: asClusterVersion(11),
  checkedCancellations: asClusterVersion(12),
  lateOutcomes: asClusterVersion(12),
} as const
