// The errors that say why a lock, session, election or client has ended, in one place because many files need them.
import { HoldfastError, isHoldfastError } from './errors.ts'
import type { EndedBy } from '../../base/enums.ts'

/** `what`: the client, a session or an election. */
export function closed(what: string): HoldfastError {
  return new HoldfastError('closed', `${what} was closed`)
}

/** The `reason` of an `AbortSignal`, if it has one, becomes the cause. */
export function aborted(signal: object | undefined): HoldfastError {
  const cause = signal !== undefined && 'reason' in signal ? signal.reason : undefined
  return new HoldfastError('aborted', "aborted by the caller's signal", { cause })
}

export interface Loss {
  /** The lock or session, in words. */
  readonly what: string
  readonly why: string
  readonly lock?: string
  readonly token?: number
  readonly session?: string
  readonly endedBy?: EndedBy
  readonly reason?: string
  readonly cause?: unknown
}

/** What the store says of a token that holds no more. */
export interface StoreEnding {
  readonly endedBy?: EndedBy | null | undefined
  readonly reason?: string | undefined
}

/** `otherwise` is for the usual ends. A reason is quoted: a line break in it must not forge a line in a log. */
export function howEnded(
  { endedBy = null, reason }: StoreEnding,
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

/** A revoked lock or session is still held until its deadline, but the work under it has to stop. */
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

/** The error for a request in a session that is over. */
export function sessionEnded(session: string, cause: unknown): HoldfastError {
  const details = { session }
  return new HoldfastError('session_ended', `session ${session} has ended: open a new one`, { details, cause })
}
