// The error codes of the API, a closed set that programs can switch on. Each code's status, title and meaning are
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
    meaning: 'the key or token in `Authorization` is missing, unknown, revoked or expired; nothing was done',
  },
  forbidden: {
    status: 403,
    title: 'Forbidden',
    meaning: "the caller's identity lacks the right that `detail` names; nothing was done",
  },
  not_owner: {
    status: 403,
    title: 'Not the owner',
    meaning: 'the lock, request or session belongs to another identity; nothing was done',
  },
  foreign_origin: {
    status: 403,
    title: 'Foreign web page',
    meaning: 'a web page from another address sent this call; nothing was done',
  },
  session_unknown: { status: 404, title: 'Unknown session', meaning: 'no session with this id was ever opened' },
  not_found: {
    status: 404,
    title: 'Not found',
    meaning: 'this path does not exist, or nothing is known of the request or member that it names',
  },
  method_not_allowed: { status: 405, title: 'Method not allowed', meaning: '`Allow` lists the methods of this path' },
  already_released: {
    status: 409,
    title: 'Already released',
    meaning: 'this request was granted before, and the grant has ended: `token` and `endedBy` say which grant, and how',
  },
  already_done: {
    status: 409,
    title: 'Already done',
    meaning: 'the run that `once` names is done: `run` says when, and by whom',
  },
  attempts_exhausted: {
    status: 409,
    title: 'Attempts exhausted',
    meaning: 'the run that `once` names was given up after `maxAttempts` attempts: `run` has the last',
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
    title: 'Other limit',
    meaning: 'those who hold the lock or wait for it have another limit of permits: `max` is theirs',
  },
  not_exclusive: {
    status: 409,
    title: 'Not exclusive',
    meaning: 'only an exclusive holder can let others share the lock',
  },
  revision_stale: {
    status: 409,
    title: 'Stale revision',
    meaning: 'nothing was done: the holder has other metadata of this or a later revision, which `revision` names',
  },
  session_ended: {
    status: 410,
    title: 'Session ended',
    meaning: 'the session has ended or was revoked: stop the work under its locks, and open a new session',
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
  request_mismatch: {
    status: 422,
    title: 'Request mismatch',
    meaning: 'this request id was used before with different content: use a new id',
  },
  lock_held: {
    status: 423,
    title: 'Lock held',
    meaning: 'the lock is not free, and `waitMs` was 0: try again, or wait',
  },
  wait_timeout: {
    status: 423,
    title: 'Wait timed out',
    meaning: 'the lock did not become free within `waitMs`: try again, or wait longer',
  },
  protocol_not_switched: {
    status: 426,
    title: 'Protocol not switched',
    meaning: 'this path is for connections that carry many calls: switch to the protocol that `Upgrade` names',
  },
  quota_exceeded: {
    status: 429,
    title: 'Quota exceeded',
    meaning: 'a limit is reached: `limit` names it, `max` is its value',
  },
  replacement_under_way: {
    status: 409,
    title: 'Replacement under way',
    meaning: 'nothing was done: another member is being replaced. Try again when that is finished',
  },
  member_change_refused: {
    status: 409,
    title: 'Change of members refused',
    meaning: 'nothing was done: `detail` says what stands against the change, and what to do',
  },
  majority_at_risk: {
    status: 409,
    title: 'Majority at risk',
    meaning: 'nothing was done: members do not answer. `detail` says what the change would cost; `force` makes it',
  },
  upgrade_incomplete: {
    status: 409,
    title: 'Upgrade incomplete',
    meaning: 'nothing was done: a member does not know the newer version yet. `detail` names it',
  },
  internal: {
    status: 500,
    title: 'Internal error',
    meaning: 'a bug in the server, whose log has the details under the same `instance`',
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
    meaning: 'nothing was done: this node or the leader is short of disk space',
    retryAfterS: 30,
  },
  outcome_unknown: {
    status: 503,
    title: 'Outcome unknown',
    meaning: 'it may or may not have been done: repeat the call with the same request id, at any node',
  },
} as const satisfies Readonly<Record<string, ErrorRow>>

export type ErrorCode = keyof typeof rows
export const errorRows: Readonly<Record<ErrorCode, ErrorRow>> = rows
export const errorCodes = Object.keys(errorRows).filter(isErrorCode)

function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(errorRows, text)
}
