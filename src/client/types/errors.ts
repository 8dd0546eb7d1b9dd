// `HoldfastError`, its codes and details, and factories for the errors that the client raises itself. The error type is
// a union with one member per code, so `switch (error.code)` narrows `details`. error-table.ts says what each
// code means to the client.
//
// A later cluster version may send codes, holder modes or end reasons that are not listed here. The client passes them
// on unchanged, so every `switch` needs a default. The types are not widened, because that would break programs that
// compile today.
import type { EndedBy } from '../../base/enums.ts'
import { inspect } from 'node:util'
import { printableJson } from '../../base/printable-json.ts'
import { errorRowOf } from './error-table.ts'
import type { ErrorCategory, ErrorCode } from './error-table.ts'
import type { Holder, Pause, RunInfo } from './status.ts'

export type { ClientErrorCode, ErrorCode } from './error-table.ts'

/** Details that any error may have. */
export interface CommonDetails {
  /** The HTTP status, if the error came from a node. */
  readonly status?: number
  readonly lock?: string
  readonly session?: string
  readonly token?: number
  readonly requestId?: string
}

interface BusyDetails extends CommonDetails {
  readonly holders?: readonly Holder[]
  readonly queueLength?: number
  /** Set if the cause is the quarantine of a recovered cluster: the time until it ends. */
  readonly quarantineMs?: number
  /** Set if the lock is paused. */
  readonly pause?: Pause
}
interface EndedDetails extends CommonDetails {
  readonly endedBy?: EndedBy
  /** The reason that was given for revoking or breaking the lock. */
  readonly reason?: string
}
interface RunDetails extends CommonDetails {
  readonly run?: RunInfo
}
interface LimitDetails extends CommonDetails {
  readonly limit?: string
  readonly max?: number
  /** The identity whose quota was exceeded, if the limit is per identity. */
  readonly identity?: string
}
interface FieldDetails extends CommonDetails {
  /** The name of the offending field in the body, path, query or headers. */
  readonly field?: string
}

interface DetailsByCode {
  lock_held: BusyDetails
  wait_timeout: BusyDetails
  already_released: EndedDetails
  already_done: RunDetails
  attempts_exhausted: RunDetails
  run_missed: CommonDetails & { readonly runs?: readonly string[]; readonly pause?: Pause }
  token_stale: EndedDetails
  lock_lost: EndedDetails
  quota_exceeded: LimitDetails
  invalid_request: FieldDetails
  request_mismatch: FieldDetails
  revision_stale: CommonDetails & { readonly revision?: number }
  limit_mismatch: Omit<LimitDetails, 'limit' | 'identity'>
}

/** The `details` of an error with this code. Each field is present only if it is known. */
export type ErrorDetails<Code extends ErrorCode = ErrorCode> = Code extends keyof DetailsByCode
  ? DetailsByCode[Code]
  : CommonDetails

interface ErrorOptions<Code extends ErrorCode> {
  readonly details?: Partial<ErrorDetails<Code>>
  readonly cause?: unknown
}

class HoldfastErrorOf<Code extends ErrorCode> extends Error {
  // Node.js and loggers print the class name, so give the class its public name.
  static {
    Object.defineProperty(this, 'name', { value: 'HoldfastError' })
  }

  override readonly name = 'HoldfastError'
  /** What went wrong. Checking it narrows the type of `details`. */
  readonly code: Code
  /** Facts about the failure, such as the name of the lock or its holders. */
  readonly details: Partial<ErrorDetails<Code>>
  /**
   * An HTTP status for web frameworks: 423 for a busy lock, 409 for a finished run, 500 for a bug, and otherwise 503.
   */
  readonly statusCode: number

  constructor(code: Code, message: string, { details, cause }: ErrorOptions<Code> = {}) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
    this.details = details ?? {}
    this.statusCode = errorRowOf(code)?.statusCode ?? 503
  }
}

type ErrorWith<Code extends ErrorCode> = { [One in Code]: HoldfastErrorOf<One> }[Code]

/** The error with which client calls fail. Use `isHoldfastError` to recognize it and `code` to tell the cases apart. */
export type HoldfastError = ErrorWith<ErrorCode>

export const HoldfastError: {
  new <Code extends ErrorCode>(code: Code, message: string, options?: ErrorOptions<Code>): ErrorWith<Code>
  readonly prototype: HoldfastError
} = HoldfastErrorOf

/** Narrows `error` to a `HoldfastError`. Unlike `instanceof`, it also works across two copies of this package. */
export function isHoldfastError(error: unknown): error is HoldfastError {
  return error instanceof Error && error.name === 'HoldfastError' && 'code' in error && typeof error.code === 'string'
}

/** The message without the code that it may start with. */
export function descriptionOf({ code, message }: HoldfastError): string {
  return message.startsWith(`${code}: `) ? message.slice(code.length + 2) : message
}

/** Whether the error means that the call's session no longer exists. */
export function hasSessionEnded(error: unknown): boolean {
  return isHoldfastError(error) && ['session_ended', 'session_unknown', 'wrong_cluster'].includes(error.code)
}

/** Null if the error is not a `HoldfastError`. A code that a later release added counts as a rejection. */
export function categoryOf(error: unknown): ErrorCategory | null {
  return isHoldfastError(error) ? (errorRowOf(error.code)?.category ?? 'rejected') : null
}

/** Whether a retry after this error would always fail again, or is no longer wanted. */
export function isPermanent(error: unknown): boolean {
  const category = categoryOf(error)
  return category === null || category === 'invalid' || category === 'canceled'
}

const formattedMax = 60

export function invalid(option: string, rule: string, cause?: unknown): HoldfastError {
  return new HoldfastError('invalid_option', `${option}: ${rule}`, cause === undefined ? {} : { cause })
}

/** The error for an invalid argument: "`option`: must be `rule`, not `given`". The rule should state the unit. */
export function mustBe(option: string, rule: string, given: unknown): HoldfastError {
  return invalid(option, `must be ${rule}, not ${formatValue(given)}`)
}

function formatValue(given: unknown): string {
  const text = inspect(given, { depth: 0, breakLength: Infinity, maxStringLength: formattedMax })
  return text.length > formattedMax ? `${text.slice(0, formattedMax)}..` : text
}

/** The error for using a closed client, session or election, which `what` names. */
export function closed(what: string): HoldfastError {
  return new HoldfastError('closed', `${what} was closed`)
}

/** The error for an aborted call. The signal's `reason`, if any, becomes its cause. */
export function aborted(signal: object | undefined): HoldfastError {
  const cause = signal !== undefined && 'reason' in signal ? signal.reason : undefined
  // A rebalance and the CLI say why they abort. The application's own reason may be private, and a run would publish it.
  const isExplained = isHoldfastError(cause) && cause.code === 'aborted'
  return new HoldfastError('aborted', isExplained ? cause.message : "aborted by the caller's signal", { cause })
}

export interface LeaseSubject {
  /** The lock or session as it is named in the error message. */
  readonly what: string
  readonly lock?: string
  readonly token?: number
  readonly session?: string
}

export interface Loss extends LeaseSubject {
  readonly why: string
  readonly endedBy?: EndedBy
  readonly reason?: string
  readonly cause?: unknown
}

/** The cluster's explanation of why a token no longer holds its lock. */
export interface EndReason {
  readonly endedBy?: EndedBy | null | undefined
  readonly reason?: string | undefined
}

/**
 * Describes how a grant ended, using `otherwise` for ordinary causes. The reason is quoted to prevent log injection.
 */
export function howEnded(
  { endedBy = null, reason }: EndReason,
  otherwise: string,
): Pick<Loss, 'why' | 'endedBy' | 'reason'> {
  if (endedBy === null) return { why: otherwise }
  if (endedBy === 'max_hold') return { why: 'it reached its maximum hold time', endedBy }
  if (endedBy !== 'broken' && endedBy !== 'revoked') return { why: otherwise, endedBy }
  const why = endedBy === 'broken' ? 'it was broken by force' : 'it was revoked'
  return reason === undefined ? { why, endedBy } : { why: `${why}: ${printableJson(reason)}`, endedBy, reason }
}

export function lockLost({ what, why, cause, ...details }: Loss): HoldfastError {
  return new HoldfastError('lock_lost', `${what} is no longer held: ${why}`, { details, cause })
}

/** The error for a revoked lock or session, which is held until its deadline although the work under it must stop. */
export function revoked(named: LeaseSubject, reason: string | undefined): HoldfastError {
  const { what, why, ...details } = { ...named, ...howEnded({ endedBy: 'revoked', reason }, '') }
  return new HoldfastError('lock_lost', `${what} must be released: ${why}`, { details })
}

export function isRevocation(reason: unknown): boolean {
  return isHoldfastError(reason) && reason.code === 'lock_lost' && reason.details.endedBy === 'revoked'
}

/** The error for a request in a session that has ended. */
export function sessionEnded(session: string, cause: unknown): HoldfastError {
  const details = { session }
  return new HoldfastError('session_ended', `session ${session} has ended: open a new one`, { details, cause })
}

/** The exit code of a process that lost a lock acquired with `onLost: 'exit'`. */
export const lostExitCode = 75
