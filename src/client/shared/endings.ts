import { HoldfastError, isHoldfastError } from './errors.ts'
import type { EndedBy } from '../../base/enums.ts'

/** The error for using a closed client, session or election, which `what` names. */
export function closed(what: string): HoldfastError {
  return new HoldfastError('closed', `${what} was closed`)
}

/** The error for an aborted call. The signal's `reason`, if any, becomes its cause. */
export function aborted(signal: object | undefined): HoldfastError {
  const cause = signal !== undefined && 'reason' in signal ? signal.reason : undefined
  return new HoldfastError('aborted', "aborted by the caller's signal", { cause })
}

export interface Loss {
  /** The lock or session as it is named in the error message. */
  readonly what: string
  readonly why: string
  readonly lock?: string
  readonly token?: number
  readonly session?: string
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
  if (endedBy === 'max_hold') return { why: 'it was held for its longest time', endedBy }
  if (endedBy !== 'broken' && endedBy !== 'revoked') return { why: otherwise, endedBy }
  const why = endedBy === 'broken' ? 'somebody broke it' : 'it was revoked'
  return reason === undefined ? { why, endedBy } : { why: `${why}: ${JSON.stringify(reason)}`, endedBy, reason }
}

export function lockLost({ what, why, cause, ...details }: Loss): HoldfastError {
  return new HoldfastError('lock_lost', `${what} is no longer held: ${why}`, { details, cause })
}

/** The error for a revoked lock or session, which is held until its deadline although the work under it must stop. */
export function revoked(
  named: Pick<Loss, 'what' | 'lock' | 'token' | 'session'>,
  reason: string | undefined,
): HoldfastError {
  const { what, why, ...details } = { ...named, ...howEnded({ endedBy: 'revoked', reason }, '') }
  return new HoldfastError('lock_lost', `${what} must be given up: ${why}`, { details })
}

export function isRevocation(reason: unknown): boolean {
  return isHoldfastError(reason) && reason.code === 'lock_lost' && reason.details.endedBy === 'revoked'
}

/** The error for a request in a session that has ended. */
export function sessionEnded(session: string, cause: unknown): HoldfastError {
  const details = { session }
  return new HoldfastError('session_ended', `session ${session} has ended: open a new one`, { details, cause })
}
