// The API's errors as the client reads them: a problem becomes a HoldfastError, and its code says what that means for a
// call that could be repeated. A later version of the cluster may send codes that this table lacks; then the status
// decides.
import type { ErrorCode as ApiErrorCode } from '../../api/errors.ts'
import { HoldfastError } from '../shared/errors.ts'
import type { EndedBy } from '../../base/enums.ts'
import type { CommonDetails, Holder } from '../shared/errors.ts'
import { areHolders, isRun } from './answers.ts'
import type { ExchangeAnswer } from './exchange.ts'
import { isCount, isRecord, isText, wordOf } from './shapes.ts'
import type { Check, Checked } from './shapes.ts'

/**
 * What a problem means for its call:
 *
 * - `final`: nothing was done, and repeating the call would not help;
 * - `notDone`: nothing was done, but a later call, or one at another node, may succeed;
 * - `unknown`: it may have been done, and repeating the call will tell;
 * - `broken`: it may have been done, and repeating the call would not tell.
 */
export type Meaning = 'final' | 'notDone' | 'unknown' | 'broken'

const meanings: Readonly<Record<ApiErrorCode, Meaning>> = {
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

const isCode = wordOf<ApiErrorCode>()
const isEnding = wordOf<EndedBy>()

/** The details of a problem that the client passes on. One that this version cannot read is left out. */
const details = {
  field: isText,
  requestId: isText,
  session: isText,
  token: isCount,
  endedBy: isEnding,
  reason: isText,
  lock: isText,
  holders: areHolders,
  run: isRun,
  queueLength: isCount,
  limit: isText,
  max: isCount,
  identity: isText,
  revision: isCount,
} satisfies Readonly<Record<string, Check<unknown>>>

type Details = { -readonly [Name in keyof typeof details]?: Checked<(typeof details)[Name]> }

export interface Problem {
  readonly code: ApiErrorCode
  readonly endedBy: EndedBy | null
  readonly reason?: string
}

export interface ProblemMeaning {
  readonly meaning: Meaning
  readonly error: HoldfastError
}

/** The code of an error answer, and how the grant in question ended; null if the answer has none. */
export function problemIn({ status, body }: Pick<ExchangeAnswer, 'status' | 'body'>): Problem | null {
  if (status < 400 || !isRecord(body)) return null
  const { code, endedBy } = { code: body['code'], endedBy: body['endedBy'] }
  const reason = isText(body['reason']) ? { reason: body['reason'] } : {}
  return isCode(code) ? { code, endedBy: isEnding(endedBy) ? endedBy : null, ...reason } : null
}

/** Null if this is not an error that a node sends. `about` is what the caller knows, for the error's details. */
export function refusalIn(answer: ExchangeAnswer, about: CommonDetails): ProblemMeaning | null {
  const { status, body } = answer
  const code = problemIn(answer)?.code
  if (code === undefined || !isRecord(body)) return null
  const meaning = meaningOf(code, answer)
  const detail = body['detail']
  if (meaning === null || !isText(detail)) return null
  const said = detailsIn(body)
  const which = about.lock === undefined ? '' : ` (lock ${said.lock ?? about.lock}${heldBy(said.holders)})`
  // Messages end up in logs and before the eyes of visitors, and with a token anybody can release a lock.
  const text = detail.replace(/\btoken \d+/g, 'the token')
  const error = new HoldfastError(code, `${code}: ${text}${which}`, { details: { ...about, status, ...said } })
  return { meaning, error }
}

/** Null if the code is not one of Holdfast. A proxy may have codes, too, so an unknown one counts only with our type. */
function meaningOf(code: ApiErrorCode, { status, body }: ExchangeAnswer): Meaning | null {
  if (Object.hasOwn(meanings, code)) return meanings[code]
  if (!isRecord(body) || body['type'] !== `urn:holdfast:error:${code}`) return null
  return status < 500 ? 'final' : 'unknown'
}

function detailsIn(body: Readonly<Record<string, unknown>>): Details {
  const found = Object.entries(details).flatMap(([name, check]) => (check(body[name]) ? [[name, body[name]]] : []))
  return Object.fromEntries(found)
}

/**
 * Anybody who did not get the lock wants to know who has it. Holders choose their own names, so these are quoted: a
 * line break in one must not forge a line in a log.
 */
function heldBy(holders: readonly Holder[] = []): string {
  const names = holders.map(({ owner, session }) => JSON.stringify(owner ?? session))
  return names.length === 0 ? '' : `, held by ${names.join(' and ')}`
}
