import type { ErrorCode } from './errors.ts'

const busy: ReadonlySet<string> = new Set<ErrorCode>(['lock_held', 'wait_timeout'])
/** Codes that indicate a bug in the calling program or in a node. */
const bugs: ReadonlySet<string> = new Set<ErrorCode>([
  'invalid_option',
  'invalid_request',
  'foreign_origin',
  'not_found',
  'method_not_allowed',
  'held_by_session',
  'session_unknown',
  'too_large',
  'unsupported_media_type',
  'request_mismatch',
  'internal',
])

export function statusFor(code: string): 409 | 423 | 500 | 503 {
  if (code === 'already_done' || code === 'attempts_exhausted') return 409
  if (busy.has(code)) return 423
  // All other errors are temporary: an outage, a quota or a lost lock.
  return bugs.has(code) ? 500 : 503
}
