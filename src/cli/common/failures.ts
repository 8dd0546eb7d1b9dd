// Maps errors to CLI failures: an exit code, and one line that says what happened and what to do. The compiler checks
// that every error code of the client has an entry.
import { descriptionOf, isHoldfastError } from '../../client/types/errors.ts'
import type { ErrorCode, HoldfastError } from '../../client/types/errors.ts'
import { durationText } from '../output/durations.ts'
import { ownerText } from '../output/lock-tables.ts'
import { StdoutError } from '../output/output.ts'
import type { ExitReason } from './exit-codes.ts'
import { printable } from '../output/table.ts'
import { isEnclosingRun, isInsideRun } from './enclosing-runs.ts'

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
const tryAgain = 'Retry the command'
const lookAtNodes = 'Run `holdfast status` to see which nodes respond'
const checkEndpoints = 'Check --endpoints (or HOLDFAST_ENDPOINTS)'
const checkVersions = 'Nothing was done. Check that the nodes and the CLI run the same release'
const reportBug = 'This is a bug in Holdfast; please report it'

const handlingByCode: Readonly<Record<ErrorCode, ErrorHandling>> = {
  lock_held: {
    ending: 'not_acquired',
    advice: 'Use --wait to wait for it, or run `holdfast show NAME` to see its holders and waiters',
  },
  wait_timeout: {
    ending: 'not_acquired',
    advice: 'Increase --wait, or run `holdfast show NAME` to see its holders and waiters',
  },
  lock_lost: { ending: 'lost', advice: stopWork },
  token_stale: { ending: 'lost', advice: `${stopWork}. Run \`holdfast show NAME\` to see the current holder` },
  already_released: { ending: 'lost', advice: stopWork },
  wrong_cluster: { ending: 'lost', advice: `${stopWork}. ${checkEndpoints}` },
  already_done: { ending: 'not_acquired', advice: 'There is nothing to do' },
  attempts_exhausted: { ending: 'refused', advice: 'To allow another attempt, run `holdfast retry-run NAME RUN`' },
  not_runnable: { ending: 'refused', advice: 'Run `holdfast runs NAME` to see the runs of the job' },
  request_cancelled: { ending: 'lost', advice: tryAgain },
  session_ended: { ending: 'lost', advice: 'All of its locks were released' },
  session_unknown: { ending: 'refused', advice: 'Run `holdfast sessions` to list the open sessions' },
  held_by_session: {
    ending: 'refused',
    advice: 'Nothing was done. The client that opened the session renews this lock',
  },
  limit_mismatch: {
    ending: 'refused',
    advice: 'Nothing was done. Use the same --limit as the other clients; run `holdfast show NAME` to see it',
  },
  redis_key: { ending: 'refused', advice: '`holdfast break` ends a Redis key immediately' },
  revision_stale: {
    ending: 'refused',
    advice: 'Another client changed the value with the same token. Retry the command',
  },
  run_missed: { ending: 'refused', advice: 'Run `holdfast jobs` to see the state of each job' },
  not_exclusive: { ending: 'refused', advice: 'Nothing was done' },
  member_change_refused: { ending: 'refused', advice: 'Nothing was done' },
  majority_at_risk: { ending: 'refused', advice: 'Nothing was done. Use --force to override this check' },
  upgrade_incomplete: { ending: 'refused', advice: 'Run `holdfast status` to see the version of each node' },
  unreachable: { ending: 'unreachable', advice: `${checkEndpoints}. ${lookAtNodes}` },
  bad_answer: { ending: 'unreachable', advice: checkEndpoints },
  no_leader: { ending: 'unreachable', advice: lookAtNodes },
  overloaded: { ending: 'unreachable', advice: tryAgain },
  disk_low: { ending: 'unreachable', advice: 'Free disk space on the nodes' },
  outcome_unknown: {
    ending: 'outcome_unknown',
    advice: 'Retry the command. If this attempt acquired a lock, the lock expires after its TTL',
  },
  aborted: { ending: 'unreachable', advice: tryAgain },
  invalid_option: { ending: 'usage', advice: 'Nothing was sent' },
  invalid_request: { ending: 'usage', advice: 'Nothing was done' },
  request_mismatch: { ending: 'bug', advice: reportBug },
  closed: { ending: 'bug', advice: reportBug },
  internal: { ending: 'refused', advice: 'The request may have taken effect. See the node log for details' },
  unauthenticated: { ending: 'refused', advice: 'Set HOLDFAST_KEY or HOLDFAST_KEY_FILE to a valid access key' },
  forbidden: { ending: 'refused', advice: 'Run `holdfast whoami` to see your permissions' },
  not_owner: { ending: 'refused', advice: 'Run `holdfast show NAME` to see which identity holds the lock' },
  foreign_origin: {
    ending: 'refused',
    advice: "Use the node's own address, or check the `Host` and `Origin` headers that your proxy sends",
  },
  not_found: {
    ending: 'refused',
    advice:
      'Nothing was done. If the name contains a slash, a proxy may have decoded it (with nginx, remove the trailing slash from `proxy_pass`; see docs/operations/proxies.md). Otherwise, check that the nodes and the CLI run the same release',
  },
  method_not_allowed: { ending: 'refused', advice: checkVersions },
  unsupported_media_type: { ending: 'refused', advice: checkVersions },
  protocol_not_switched: { ending: 'refused', advice: 'That path accepts only multiplexed connections' },
  too_large: { ending: 'refused', advice: 'Nothing was done' },
  quota_exceeded: { ending: 'refused', advice: 'Nothing was done' },
  replacement_under_way: { ending: 'refused', advice: tryAgain },
}

export const waitsForItself =
  'This command already runs under that lock and would wait for itself. Locks are not reentrant; acquire the lock only once'

const keyWasRemoved: ErrorHandling = {
  ending: 'refused',
  advice:
    '`holdfast run` and `elect` remove HOLDFAST_KEY and HOLDFAST_KEY_FILE from the environment of their command. Set one of them again inside the command',
}

const waitOutPause = 'Use --wait to wait until it is resumed, or run `holdfast pause` to list the pauses'
const waitOutQuarantine = 'Use --wait to wait for its end, or see `holdfast quarantine --help`'

/** Used for error codes added by a later server version. Such a code always means that the request was rejected. */
const unknownCode: ErrorHandling = {
  ending: 'refused',
  advice: 'Nothing was done. The cluster runs a newer release than this CLI; upgrade the CLI for details',
}

function handlingOf(code: ErrorCode): ErrorHandling {
  const hasKey = Boolean(process.env['HOLDFAST_KEY'] || process.env['HOLDFAST_KEY_FILE'])
  if (code === 'unauthenticated' && isInsideRun() && !hasKey) return keyWasRemoved
  return Object.hasOwn(handlingByCode, code) ? handlingByCode[code] : unknownCode
}

/** Converts a client error to a `Failure`. Any other kind of error is a bug, and is rethrown. */
export function failureOf(error: unknown): Failure {
  if (error instanceof Failure) return error
  if (error instanceof StdoutError) return new Failure('bad_file', error.message, { cause: error })
  if (!isHoldfastError(error)) throw error
  const { ending, advice } = handlingOf(error.code)
  const what = printable(describeError(error))
  const lock = 'lock' in error.details ? error.details.lock : undefined
  const withheld = 'pause' in error.details ? waitOutPause : 'quarantineMs' in error.details ? waitOutQuarantine : null
  const specific = withheld ?? withLockName(advice, lock)
  const next = isHeldByEnclosingRun(error) ? waitsForItself : specific
  return new Failure(ending, `${what}. ${next}`, { cause: error })
}

/** Replaces the placeholder NAME in a suggested command, if the lock's name is safe to paste into a shell. */
export function withLockName(advice: string, lock: unknown): string {
  return typeof lock === 'string' && /^\w[\w./:@-]*$/.test(lock) ? advice.replace(/\bNAME\b/, lock) : advice
}

/** Returns the failure in the form that `--json` prints. */
export function failureAsJson(failure: Failure): unknown {
  const { cause, ending, message } = failure
  const known = isHoldfastError(cause) ? { code: cause.code, ...cause.details } : {}
  return { error: { ending, message, ...known } }
}

function isHeldByEnclosingRun({ code, details }: HoldfastError): boolean {
  if (code !== 'lock_held' && code !== 'wait_timeout') return false
  return (details.holders ?? []).some(({ token }) => isEnclosingRun(details.lock ?? '', token))
}

function describeError(error: HoldfastError): string {
  const detail = descriptionOf(error).replace(/\.$/, '')
  if (error.code !== 'lock_held' && error.code !== 'wait_timeout') return detail
  const { lock, holders = [], queueLength = 0 } = error.details
  const [holder] = holders
  if (holder === undefined || error.details.pause !== undefined) return detail
  const owner = ownerText(holder, 'an unnamed client')
  const waiting = queueLength === 0 ? '' : `, ${queueLength} waiting`
  return `${lock ?? 'the lock'} is held by ${owner} (token ${holder.token}, for ${durationText(holder.heldMs)}${waiting})`
}
