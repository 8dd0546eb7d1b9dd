// The durations that depend on each other across modules. test/modules/base/timeouts.test.ts asserts their order, also against
// the constants of the lock table, which stay with its rules because only a new cluster version may change them.

/** How long a call, a read or a leadership transfer waits for a leader before it fails. */
export const noLeaderAfterMs = 3000
/** How long a membership change may take before its outcome is reported as unknown. */
export const memberChangeWaitMs = 3200
/** The client's timeout for one attempt. */
export const attemptMaxMs = 4000
/** How long after its `waitMs` a call whose command was sent but has no outcome is reported as unknown. */
export const unknownAfterMs = 5000

/**
 * When an unconfirmed read round is followed by another, because its frames may have been lost. Later reads wait this
 * long for their round, and must still complete within the second that a client gives the leader (H90).
 */
export const readRetryAfterMs = 200
/** How long a follower may make no progress before it counts as stalled, and ends its waits. */
export const stalledAfterMs = 3000
/** Event listeners are dropped when their node has been unready for this long, since they would miss events (H63). */
export const listenersCutOffAfterMs = 3000
/** When a node has been unresponsive for this long, the leader removes its attempts from waiting requests. */
export const nodeLostMs = 10_000
