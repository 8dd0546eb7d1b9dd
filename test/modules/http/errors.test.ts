import t from 'tap'
import { errorCodes, errorRows } from '../../../src/api/errors.ts'

t.test('the error codes and their statuses stay the same, because programs rely on them', (t) => {
  t.same(Object.fromEntries(errorCodes.map((code) => [code, errorRows[code].status])), {
    invalid_request: 400,
    unauthenticated: 401,
    forbidden: 403,
    not_owner: 403,
    foreign_origin: 403,
    session_unknown: 404,
    not_found: 404,
    method_not_allowed: 405,
    already_released: 409,
    request_cancelled: 409,
    held_by_session: 409,
    limit_mismatch: 409,
    not_exclusive: 409,
    already_done: 409,
    attempts_exhausted: 409,
    redis_key: 409,
    revision_stale: 409,
    session_ended: 410,
    token_stale: 412,
    too_large: 413,
    unsupported_media_type: 415,
    wrong_cluster: 421,
    request_mismatch: 422,
    lock_held: 423,
    wait_timeout: 423,
    quota_exceeded: 429,
    replacement_under_way: 409,
    member_change_refused: 409,
    not_runnable: 409,
    majority_at_risk: 409,
    upgrade_incomplete: 409,
    protocol_not_switched: 426,
    internal: 500,
    no_leader: 503,
    overloaded: 503,
    disk_low: 503,
    outcome_unknown: 503,
  })
  t.end()
})

t.test('only errors of calls that were not done and may be retried have a Retry-After', (t) => {
  const retried = errorCodes.filter((code) => errorRows[code].retryAfterS !== undefined)
  t.same(retried, ['no_leader', 'overloaded', 'disk_low'])
  t.end()
})
