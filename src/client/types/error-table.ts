// What each error code means to the client. Retry loops, renewals and recipes ask this table instead of listing codes,
// and the compiler requires a row for every code. The API's codes are defined in api/errors.ts.
import type { ErrorCode as ApiErrorCode } from '../../api/errors.ts'

/** Codes that only the client uses. */
export type ClientErrorCode =
  /** No endpoint could be reached, or none gave a usable response in time. Nothing was done. */
  | 'unreachable'
  /** The response did not come from Holdfast, or a proxy changed the name in the request. Nothing was done to that name. */
  | 'bad_answer'
  /** The caller's `AbortSignal` fired. */
  | 'aborted'
  /** The client, session or election was closed. */
  | 'closed'
  /** The lock is lost, or may be: stop the work that it protected. */
  | 'lock_lost'
  /** An option is wrong. Nothing was sent. */
  | 'invalid_option'
  /** Scheduled runs were not completed in time, or the client could not confirm that they were. */
  | 'run_missed'

/** The `code` of a `HoldfastError`. A later cluster version may send other codes, so give every `switch` a default. */
export type ErrorCode = ApiErrorCode | ClientErrorCode

export type ErrorCategory =
  /** The cluster cannot serve the call at the moment. The same call may succeed later. */
  | 'outage'
  /** Another holder has the lock. */
  | 'busy'
  /** The grant or session no longer exists, or may not. */
  | 'ended'
  /** The caller's key or permissions do not allow the call. A new key or access file may change that. */
  | 'denied'
  /** The call itself is wrong, and will never succeed. */
  | 'invalid'
  /** The caller aborted the call, or closed what it belongs to. */
  | 'canceled'
  /** The cluster rejected the call for another reason, which may or may not last. */
  | 'rejected'

/**
 * What an error response means for the retries within one call.
 *
 * - `final`: the request had no effect, and a retry would not help;
 * - `notDone`: it had no effect, but a retry later or at another node may succeed;
 * - `unknown`: it may have taken effect, and a retry will reveal that;
 * - `broken`: it may have taken effect, and a retry would not reveal that.
 */
export type RetryClass = 'final' | 'notDone' | 'unknown' | 'broken'

interface ErrorRow {
  readonly category: ErrorCategory
  readonly retry: RetryClass
  /** The status with which a web application should respond to its own caller, who is not at fault for a client bug. */
  readonly statusCode: 409 | 423 | 500 | 503
}

const rows: Readonly<Record<ErrorCode, ErrorRow>> = {
  no_leader: { category: 'outage', retry: 'notDone', statusCode: 503 },
  overloaded: { category: 'outage', retry: 'notDone', statusCode: 503 },
  disk_low: { category: 'outage', retry: 'notDone', statusCode: 503 },
  outcome_unknown: { category: 'outage', retry: 'unknown', statusCode: 503 },
  unreachable: { category: 'outage', retry: 'notDone', statusCode: 503 },
  bad_answer: { category: 'outage', retry: 'notDone', statusCode: 503 },
  lock_held: { category: 'busy', retry: 'final', statusCode: 423 },
  wait_timeout: { category: 'busy', retry: 'final', statusCode: 423 },
  token_stale: { category: 'ended', retry: 'final', statusCode: 503 },
  session_ended: { category: 'ended', retry: 'final', statusCode: 503 },
  session_unknown: { category: 'ended', retry: 'final', statusCode: 500 },
  already_released: { category: 'ended', retry: 'final', statusCode: 503 },
  lock_lost: { category: 'ended', retry: 'final', statusCode: 503 },
  wrong_cluster: { category: 'ended', retry: 'final', statusCode: 503 },
  unauthenticated: { category: 'denied', retry: 'final', statusCode: 503 },
  forbidden: { category: 'denied', retry: 'final', statusCode: 503 },
  not_owner: { category: 'denied', retry: 'final', statusCode: 503 },
  invalid_option: { category: 'invalid', retry: 'final', statusCode: 500 },
  invalid_request: { category: 'invalid', retry: 'final', statusCode: 500 },
  foreign_origin: { category: 'invalid', retry: 'final', statusCode: 500 },
  too_large: { category: 'invalid', retry: 'final', statusCode: 500 },
  method_not_allowed: { category: 'invalid', retry: 'final', statusCode: 500 },
  unsupported_media_type: { category: 'invalid', retry: 'final', statusCode: 500 },
  aborted: { category: 'canceled', retry: 'final', statusCode: 503 },
  closed: { category: 'canceled', retry: 'final', statusCode: 503 },
  already_done: { category: 'rejected', retry: 'final', statusCode: 409 },
  attempts_exhausted: { category: 'rejected', retry: 'final', statusCode: 409 },
  not_runnable: { category: 'rejected', retry: 'final', statusCode: 409 },
  run_missed: { category: 'rejected', retry: 'final', statusCode: 503 },
  not_found: { category: 'rejected', retry: 'final', statusCode: 500 },
  held_by_session: { category: 'rejected', retry: 'final', statusCode: 500 },
  request_mismatch: { category: 'rejected', retry: 'final', statusCode: 500 },
  request_cancelled: { category: 'rejected', retry: 'final', statusCode: 503 },
  limit_mismatch: { category: 'rejected', retry: 'final', statusCode: 503 },
  not_exclusive: { category: 'rejected', retry: 'final', statusCode: 503 },
  redis_key: { category: 'rejected', retry: 'final', statusCode: 503 },
  revision_stale: { category: 'rejected', retry: 'final', statusCode: 503 },
  quota_exceeded: { category: 'rejected', retry: 'final', statusCode: 503 },
  replacement_under_way: { category: 'rejected', retry: 'final', statusCode: 503 },
  member_change_refused: { category: 'rejected', retry: 'final', statusCode: 503 },
  majority_at_risk: { category: 'rejected', retry: 'final', statusCode: 503 },
  upgrade_incomplete: { category: 'rejected', retry: 'final', statusCode: 503 },
  protocol_not_switched: { category: 'rejected', retry: 'final', statusCode: 503 },
  internal: { category: 'rejected', retry: 'broken', statusCode: 500 },
}

/** Returns undefined for a code that a later release added. */
export function errorRowOf(code: ErrorCode): ErrorRow | undefined {
  return Object.hasOwn(rows, code) ? rows[code] : undefined
}
