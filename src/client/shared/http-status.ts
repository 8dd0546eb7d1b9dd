// The HTTP status with which a web application answers if a call of the client fails in one of its handlers. Frameworks
// take it from the error. It speaks to visitors, to whom a mistake in a call of ours is no mistake of theirs.
import type { ErrorCode } from './errors.ts'

const busy: ReadonlySet<string> = new Set<ErrorCode>(['lock_held', 'wait_timeout'])
/** Bugs of the program, or of a node. */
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
  // Everything else passes: an outage, a limit, a lock that was lost.
  return bugs.has(code) ? 500 : 503
}
