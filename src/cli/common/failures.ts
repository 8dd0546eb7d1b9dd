// Maps errors to CLI failures: an exit code, and one line that says what happened and what to do. The compiler checks
// that every error code of the client has an entry.
import { isHoldfastError } from '../../client/internal.ts'
import type { ErrorCode, HoldfastError } from '../../client/internal.ts'
import { durationText } from '../output/durations.ts'
import type { ExitReason } from './exit-codes.ts'
import { printable } from '../output/table.ts'

export class Failure extends Error {
  override readonly name = 'Failure'
  readonly ending: ExitReason

  /** `message` is shown to the user. It says what happened, then what to do. */
  constructor(ending: ExitReason, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.ending = ending
  }
}

interface ErrorHandling {
  readonly ending: ExitReason
  readonly advice: string
}

const stopWork = 'Stop the work that the lock protected'
const tryAgain = 'Try again'
const lookAtNodes = '`holdfast status` shows which nodes answer'
const checkEndpoints = 'Check --endpoints (or HOLDFAST_ENDPOINTS)'
const checkVersions = 'Nothing was done. Check that the nodes run the same version as this program'
const reportBug = 'This is a bug in holdfast: please report it'

const handlingByCode: Readonly<Record<ErrorCode, ErrorHandling>> = {
  lock_held: {
    ending: 'not_acquired',
    advice: 'Wait for it with --wait; `holdfast show NAME` shows who holds it and who waits',
  },
  wait_timeout: {
    ending: 'not_acquired',
    advice: 'Wait longer with --wait; `holdfast show NAME` shows who holds it and who waits',
  },
  lock_lost: { ending: 'lost', advice: stopWork },
  token_stale: { ending: 'lost', advice: `${stopWork}; \`holdfast show NAME\` shows who holds it now` },
  already_released: { ending: 'lost', advice: stopWork },
  already_done: { ending: 'not_acquired', advice: 'There is nothing to do' },
  attempts_exhausted: { ending: 'refused', advice: '`holdfast forget NAME RUN` lets it run again' },
  request_cancelled: { ending: 'lost', advice: tryAgain },
  session_ended: { ending: 'lost', advice: 'All locks that it held are released' },
  session_unknown: { ending: 'refused', advice: '`holdfast sessions` lists the open ones' },
  held_by_session: {
    ending: 'refused',
    advice: 'Nothing was done. The program that opened the session keeps it alive',
  },
  limit_mismatch: {
    ending: 'refused',
    advice: 'Nothing was done. Give the same --limit as the others; `holdfast show NAME` shows theirs',
  },
  revision_stale: { ending: 'refused', advice: 'Somebody else proclaims with this token, too. Try again' },
  not_exclusive: { ending: 'refused', advice: 'Nothing was done' },
  member_change_refused: { ending: 'refused', advice: 'Nothing was done' },
  majority_at_risk: { ending: 'refused', advice: 'Nothing was done; --force does it all the same' },
  upgrade_incomplete: { ending: 'refused', advice: '`holdfast status` shows what each node runs' },
  unreachable: { ending: 'unreachable', advice: `${checkEndpoints}; ${lookAtNodes}` },
  bad_answer: { ending: 'unreachable', advice: checkEndpoints },
  no_leader: { ending: 'unreachable', advice: lookAtNodes },
  overloaded: { ending: 'unreachable', advice: tryAgain },
  disk_low: { ending: 'unreachable', advice: 'Free disk space on the nodes' },
  outcome_unknown: {
    ending: 'outcome_unknown',
    advice: 'Try again; a lock that this attempt took expires after its TTL',
  },
  aborted: { ending: 'unreachable', advice: tryAgain },
  invalid_option: { ending: 'usage', advice: 'Nothing was sent' },
  invalid_request: { ending: 'usage', advice: 'Nothing was done' },
  request_mismatch: { ending: 'bug', advice: reportBug },
  closed: { ending: 'bug', advice: reportBug },
  internal: { ending: 'refused', advice: 'It may or may not have been done. The log of the node has the details' },
  unauthenticated: { ending: 'refused', advice: 'The key is taken from HOLDFAST_KEY or HOLDFAST_KEY_FILE' },
  forbidden: { ending: 'refused', advice: '`holdfast whoami` shows what this key may do' },
  not_owner: { ending: 'refused', advice: '`holdfast show NAME` shows whose a lock is' },
  foreign_origin: { ending: 'refused', advice: 'A proxy adds the header `Origin` to calls: take it out there' },
  not_found: {
    ending: 'refused',
    advice:
      'Nothing was done. If the name has a slash, a proxy on the way may have decoded it (docs/operations/proxies.md; with nginx, remove the slash at the end of `proxy_pass`); otherwise check that the nodes run the same version as this program',
  },
  method_not_allowed: { ending: 'refused', advice: checkVersions },
  unsupported_media_type: { ending: 'refused', advice: checkVersions },
  protocol_not_switched: { ending: 'refused', advice: 'That path is for connections that carry many calls' },
  too_large: { ending: 'refused', advice: 'Nothing was done' },
  quota_exceeded: { ending: 'refused', advice: 'Nothing was done' },
  replacement_under_way: { ending: 'refused', advice: tryAgain },
}

export const waitsForItself =
  'This very command runs under that lock, and would wait for itself: take the lock only once'

/** Used for error codes added by a later server version. Such a code always means that the request was rejected. */
const unknownCode: ErrorHandling = {
  ending: 'refused',
  advice: 'Nothing was done. The cluster runs a later version than this program: upgrade it to learn more',
}

function handlingOf(code: ErrorCode): ErrorHandling {
  return Object.hasOwn(handlingByCode, code) ? handlingByCode[code] : unknownCode
}

/** Converts a client error to a `Failure`. Any other kind of error is a bug, and is rethrown. */
export function failureOf(error: unknown): Failure {
  if (error instanceof Failure) return error
  if (!isHoldfastError(error)) throw error
  const { ending, advice } = handlingOf(error.code)
  const what = printable(describeError(error))
  return new Failure(ending, `${what}. ${isHeldByEnclosingRun(error) ? waitsForItself : advice}`, { cause: error })
}

/** Returns the failure in the form that `--json` prints. */
export function failureAsJson(failure: Failure): unknown {
  const { cause, ending, message } = failure
  const known = isHoldfastError(cause) ? { code: cause.code, ...cause.details } : {}
  return { error: { ending, message, ...known } }
}

/** Whether this process was started by an enclosing `holdfast run` that holds this lock with this token. */
export function isEnclosingRun(lock: string | undefined, token: number): boolean {
  return process.env['HOLDFAST_LOCK'] === lock && process.env['HOLDFAST_TOKEN'] === String(token)
}

function isHeldByEnclosingRun({ code, details }: HoldfastError): boolean {
  if (code !== 'lock_held' && code !== 'wait_timeout') return false
  return (details.holders ?? []).some(({ token }) => isEnclosingRun(details.lock, token))
}

function describeError(error: HoldfastError): string {
  const { code, message } = error
  const detail = (message.startsWith(`${code}: `) ? message.slice(code.length + 2) : message).replace(/\.$/, '')
  if (error.code !== 'lock_held' && error.code !== 'wait_timeout') return detail
  const { lock, holders = [], queueLength = 0 } = error.details
  const [holder] = holders
  if (holder === undefined) return detail
  const owner = holder.owner ?? holder.session ?? 'somebody'
  const waiting = queueLength === 0 ? '' : `, ${queueLength} in line`
  return `${lock ?? 'the lock'} is held by ${owner} (token ${holder.token}, for ${durationText(holder.heldMs)}${waiting})`
}
