import type { ErrorCode as ApiErrorCode } from '../../api/errors.ts'
import { HoldfastError } from '../shared/errors.ts'
import type { EndedBy } from '../../base/enums.ts'
import type { CommonDetails, Holder } from '../shared/errors.ts'
import { areHolders, isRun } from './answers.ts'
import type { ExchangeResponse } from './exchange.ts'
import { isCount, isRecord, isString, enumOf } from './shapes.ts'
import type { Check, Checked } from './shapes.ts'

/**
 * What an error response means for retries. For a code that a later version added, the HTTP status decides.
 *
 * - `final`: the request had no effect, and a retry would not help;
 * - `notDone`: it had no effect, but a retry later or at another node may succeed;
 * - `unknown`: it may have taken effect, and a retry will reveal that;
 * - `broken`: it may have taken effect, and a retry would not reveal that.
 */
export type RetryClass = 'final' | 'notDone' | 'unknown' | 'broken'

const retryClasses: Readonly<Record<ApiErrorCode, RetryClass>> = {
  invalid_request: 'final',
  unauthenticated: 'final',
  forbidden: 'final',
  not_owner: 'final',
  foreign_origin: 'final',
  session_unknown: 'final',
  not_found: 'final',
  method_not_allowed: 'final',
  already_released: 'final',
  already_done: 'final',
  attempts_exhausted: 'final',
  request_cancelled: 'final',
  held_by_session: 'final',
  limit_mismatch: 'final',
  not_exclusive: 'final',
  revision_stale: 'final',
  session_ended: 'final',
  token_stale: 'final',
  too_large: 'final',
  unsupported_media_type: 'final',
  request_mismatch: 'final',
  lock_held: 'final',
  wait_timeout: 'final',
  quota_exceeded: 'final',
  replacement_under_way: 'final',
  member_change_refused: 'final',
  majority_at_risk: 'final',
  upgrade_incomplete: 'final',
  protocol_not_switched: 'final',
  internal: 'broken',
  no_leader: 'notDone',
  overloaded: 'notDone',
  disk_low: 'notDone',
  outcome_unknown: 'unknown',
}

const isCode = enumOf<ApiErrorCode>()
const isEndedBy = enumOf<EndedBy>()

/** The fields of an error response that are copied to `error.details`. A field that fails its check is omitted. */
const details = {
  field: isString,
  requestId: isString,
  session: isString,
  token: isCount,
  endedBy: isEndedBy,
  reason: isString,
  lock: isString,
  holders: areHolders,
  run: isRun,
  queueLength: isCount,
  limit: isString,
  max: isCount,
  identity: isString,
  revision: isCount,
} satisfies Readonly<Record<string, Check<unknown>>>

type Details = { -readonly [Name in keyof typeof details]?: Checked<(typeof details)[Name]> }

export interface Problem {
  readonly code: ApiErrorCode
  readonly endedBy: EndedBy | null
  readonly reason?: string
}

export interface Rejection {
  readonly meaning: RetryClass
  readonly error: HoldfastError
}

/** Extracts the error code and how the grant ended. Returns null if the response has no error code. */
export function parseProblem({ status, body }: Pick<ExchangeResponse, 'status' | 'body'>): Problem | null {
  if (status < 400 || !isRecord(body)) return null
  const { code, endedBy } = { code: body['code'], endedBy: body['endedBy'] }
  const reason = isString(body['reason']) ? { reason: body['reason'] } : {}
  return isCode(code) ? { code, endedBy: isEndedBy(endedBy) ? endedBy : null, ...reason } : null
}

/** Converts an error response; null if it is not a Holdfast error. `about` is added to the error's details. */
export function parseRejection(response: ExchangeResponse, about: CommonDetails): Rejection | null {
  const { status, body } = response
  const code = parseProblem(response)?.code
  if (code === undefined || !isRecord(body)) return null
  const meaning = retryClassOf(code, response)
  const detail = body['detail']
  if (meaning === null || !isString(detail)) return null
  const reported = detailsIn(body)
  const which = about.lock === undefined ? '' : ` (lock ${reported.lock ?? about.lock}${heldBy(reported.holders)})`
  // Redact tokens: error messages reach logs and end users, and a token is enough to release a lock.
  const text = detail.replace(/\btoken \d+/g, 'the token')
  const error = new HoldfastError(code, `${code}: ${text}${which}`, { details: { ...about, status, ...reported } })
  return { meaning, error }
}

/**
 * Returns null for an error that is not from Holdfast. Proxies send codes too, so an unknown code needs our `type` URN.
 */
function retryClassOf(code: ApiErrorCode, { status, body }: ExchangeResponse): RetryClass | null {
  if (Object.hasOwn(retryClasses, code)) return retryClasses[code]
  if (!isRecord(body) || body['type'] !== `urn:holdfast:error:${code}`) return null
  return status < 500 ? 'final' : 'unknown'
}

function detailsIn(body: Readonly<Record<string, unknown>>): Details {
  const found = Object.entries(details).flatMap(([name, check]) => (check(body[name]) ? [[name, body[name]]] : []))
  return Object.fromEntries(found)
}

/**
 * Names the holders for an error message. Holders choose their own names, so these are quoted to prevent log injection
 * through line breaks.
 */
function heldBy(holders: readonly Holder[] = []): string {
  const names = holders.map(({ owner, session }) => JSON.stringify(owner ?? session))
  return names.length === 0 ? '' : `, held by ${names.join(' and ')}`
}
