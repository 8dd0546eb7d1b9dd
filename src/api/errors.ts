// The error codes of the API, which programs can switch on. Each code's status, title and meaning are
// defined only here, and the OpenAPI document is generated from the same rows.

export interface ErrorRow {
  readonly status: number
  readonly title: string
  /** What it means for the caller, and what to do. */
  readonly meaning: string
  /** For `Retry-After`, in seconds. If set, nothing was done and the same call may work soon. */
  readonly retryAfterS?: number
}

const rows = {
  invalid_request: {
    status: 400,
    title: 'Invalid request',
    meaning: 'the named field is missing, unknown or out of range; nothing was done',
  },
  unauthenticated: {
    status: 401,
    title: 'Not authenticated',
    meaning: 'the access key or JWT in `Authorization` is missing, unknown, revoked or expired; nothing was done',
  },
  forbidden: {
    status: 403,
    title: 'Forbidden',
    meaning: "the caller's identity lacks the permission named in `detail`; nothing was done",
  },
  not_owner: {
    status: 403,
    title: 'Not the owner',
    meaning: 'the lock, request or session belongs to another identity; nothing was done',
  },
  foreign_origin: {
    status: 403,
    title: 'Cross-origin request',
    meaning: 'a web page from another origin sent this request, or the node does not know its `Host`; nothing was done',
  },
  session_unknown: { status: 404, title: 'Unknown session', meaning: 'no session with this id was ever opened' },
  not_found: {
    status: 404,
    title: 'Not found',
    meaning: 'the path does not exist, or the request or member that it names is unknown',
  },
  method_not_allowed: {
    status: 405,
    title: 'Method not allowed',
    meaning: 'the path does not support this method; `Allow` lists the supported methods',
  },
  already_released: {
    status: 409,
    title: 'Already released',
    meaning:
      'this request was already granted, and the grant has ended: `token` identifies the grant and `endedBy` says ' +
      'how it ended',
  },
  already_done: {
    status: 409,
    title: 'Already done',
    meaning: 'the run named by `once` has already completed: `run` says when and by whom',
  },
  attempts_exhausted: {
    status: 409,
    title: 'Attempts exhausted',
    meaning: 'the run named by `once` was given up after `maxAttempts` attempts: `run` describes the last attempt',
  },
  not_runnable: {
    status: 409,
    title: 'Not runnable',
    meaning: 'the run cannot be retried because it has not failed, or the job has no schedule; nothing was done',
  },
  request_cancelled: {
    status: 409,
    title: 'Request cancelled',
    meaning: 'a DELETE withdrew this request before it was granted',
  },
  held_by_session: {
    status: 409,
    title: 'Held by a session',
    meaning: 'the lock is held as long as its session lives: renew the session instead',
  },
  limit_mismatch: {
    status: 409,
    title: 'Limit mismatch',
    meaning: "the semaphore's current holders or waiters use a different `limit`: `max` is their value",
  },
  not_exclusive: {
    status: 409,
    title: 'Not exclusive',
    meaning: 'only an exclusive holder can downgrade a lock to shared mode',
  },
  redis_key: {
    status: 409,
    title: 'Not possible for a Redis key',
    meaning:
      'nothing was done: the lock is held as a Redis key. Only a Redis client can renew or change it, and a key ' +
      'without a TTL can be broken but not revoked',
  },
  revision_stale: {
    status: 409,
    title: 'Stale revision',
    meaning:
      'nothing was done: the holder already has different metadata with this or a later revision, or the ' +
      'identities have changed. `revision` is the current one',
  },
  session_ended: {
    status: 410,
    title: 'Session ended',
    meaning: 'the session has ended or was revoked: stop the work that its locks protected, and open a new session',
  },
  token_stale: {
    status: 412,
    title: 'Stale token',
    meaning: 'the token does not hold the lock, or its grant was revoked: stop the work that the lock protected',
  },
  too_large: {
    status: 413,
    title: 'Too large',
    meaning: 'the body or the headers are larger than this path accepts; nothing was done',
  },
  unsupported_media_type: {
    status: 415,
    title: 'Unsupported media type',
    meaning: 'the body must be JSON: send it with `Content-Type: application/json`',
  },
  wrong_cluster: {
    status: 421,
    title: 'Wrong cluster',
    meaning:
      'the request names another cluster in `Holdfast-Cluster`; nothing was done. Try another node, or stop the work ' +
      'if the cluster was replaced',
  },
  request_mismatch: {
    status: 422,
    title: 'Request mismatch',
    meaning:
      'this request id was used before with different content: use a new id. For a cancellation, name the lock and the session of the request',
  },
  lock_held: {
    status: 423,
    title: 'Lock held',
    meaning: 'the lock is not available and `waitMs` was 0: retry later, or set `waitMs`',
  },
  wait_timeout: {
    status: 423,
    title: 'Wait timed out',
    meaning: 'the lock did not become available within `waitMs`: retry, or wait longer',
  },
  protocol_not_switched: {
    status: 426,
    title: 'Protocol not switched',
    meaning: 'this path serves only multiplexed connections: switch to the protocol named in `Upgrade`',
  },
  quota_exceeded: {
    status: 429,
    title: 'Quota exceeded',
    meaning: 'a limit was reached: `limit` is its name and `max` its value',
  },
  replacement_under_way: {
    status: 409,
    title: 'Replacement in progress',
    meaning: 'nothing was done: another member is being replaced. Retry when that has finished',
  },
  member_change_refused: {
    status: 409,
    title: 'Membership change rejected',
    meaning: 'nothing was done: `detail` says why the membership change was rejected and what to do',
  },
  majority_at_risk: {
    status: 409,
    title: 'Quorum at risk',
    meaning:
      'nothing was done: some voters are unavailable, so the change would put quorum at risk. `detail` explains ' +
      'the risk; for a membership change, `force` overrides the check',
  },
  upgrade_incomplete: {
    status: 409,
    title: 'Upgrade incomplete',
    meaning: 'nothing was done: a member does not support the newer cluster version yet. `detail` names the member',
  },
  internal: {
    status: 500,
    title: 'Internal error',
    meaning: "a bug in the server; the node's log has the details under the same `instance`",
  },
  no_leader: {
    status: 503,
    title: 'No leader',
    meaning: 'nothing was done: this node found no leader in time',
    retryAfterS: 1,
  },
  overloaded: {
    status: 503,
    title: 'Overloaded',
    meaning: 'nothing was done: too many calls are in progress',
    retryAfterS: 1,
  },
  disk_low: {
    status: 503,
    title: 'Disk nearly full',
    meaning: 'nothing was done: this node or the leader is low on disk space',
    retryAfterS: 30,
  },
  outcome_unknown: {
    status: 503,
    title: 'Outcome unknown',
    meaning: 'the request may or may not have taken effect: retry it on any node with the same request id',
  },
} as const satisfies Readonly<Record<string, ErrorRow>>

export type ErrorCode = keyof typeof rows
export const errorRows: Readonly<Record<ErrorCode, ErrorRow>> = rows
export const errorCodes = Object.keys(errorRows).filter(isErrorCode)

function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(errorRows, text)
}
