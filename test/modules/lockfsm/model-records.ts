// The record types of the reference model (model.ts), with helpers for the order in which grants end and for the
// expected results.

import type { Mode } from '../../../src/base/enums.ts'
import type { CommandId } from '../../../src/lockfsm/state/command.ts'
import type { LockOptions } from '../../../src/lockfsm/state/lock-options.ts'

/** The part of an outcome that the model predicts. Fields that do not apply are left out. */
export type ExpectedResult = Readonly<Record<string, unknown>>

export interface ModelSession {
  readonly id: string
  readonly requestId: string
  readonly askedTtlMs: number
  ttlMs: number
  deadline: number
  attempts: string[]
  emptySince: number
  isUsed: boolean
  lost: number
  readonly supportsRevoke: boolean
  taken: { prediction: { token: number | null; endedBy: string; reason?: string }; until: number }[]
  revoked?: { readonly revoked: true; readonly reason?: string }
}

export interface ModelAttempt {
  readonly name: string
  readonly at: number
  readonly until: number
}

export interface ModelRequest {
  readonly id: string
  readonly lock: string
  readonly session: ModelSession | null
  readonly askedTtlMs: number | null
  sequence: number
  attempts: ModelAttempt[]
  /** While it waits: the attempts that were answered with its queue position, and will keep its grant. */
  positionsReported: ModelAttempt[]
  emptySince: number
  isUsed: boolean
  token: number | null
  ttlMs: number
  /** When the wait times out, or when a sessionless grant expires. */
  until: number
  /** When the maximum hold time is reached. */
  lastUntil: number
  /** Set when it is revoked: the deadline that it had then. */
  revokedUntil?: number
  /** When the grant began. */
  heldSince: number
  readonly options: LockOptions
  /** Changes on a downgrade to shared mode. */
  mode: Mode
  fence: number | null
  /** The number of its attempt at a job run, once it is granted. */
  attempt?: number
  /** The revision and metadata that the holder last proclaimed. */
  proclaimed?: { readonly revision: number; readonly metadata: string | null }
  /** How long a sessionless waiter stays queued after its last attempt. */
  keptMs: number
}

export interface ModelTombstone {
  /** `session` and request id, or `opening` and request id. */
  readonly key: string
  readonly at: number
  readonly how: string
  readonly token: number | null
  /** Null if the lock is unknown, as for a request that was never granted. */
  readonly lock: string | null
}

/** Orders grants by when they are due. The order is observable through the tokens of cooldowns. */
export function compareEnds(a: ModelRequest, b: ModelRequest): number {
  const [timeOfA, ...restOfA] = endOf(a)
  const [timeOfB, ...restOfB] = endOf(b)
  if (timeOfA !== timeOfB) return timeOfA - timeOfB
  return (restOfA[0] ?? 0) - (restOfB[0] ?? 0) || (restOfA[1] ?? 0) - (restOfB[1] ?? 0)
}

/** The sort key of a grant's end: time, then the sequence of its session or request, then token. */
function endOf(grant: ModelRequest): readonly [number, number, number] {
  const { session, sequence, attempts, isUsed, emptySince, token } = grant
  const keptMs = session === null ? grant.keptMs : 30_000
  const own = Math.min(attempts.length === 0 && !isUsed ? emptySince + keptMs : Infinity, lastOf(grant))
  if (session === null) return [Math.min(own, grant.until), sequence, 0]
  const isUnclaimed = session.attempts.length === 0 && !session.isUsed
  const sessionEnd = Math.min(session.deadline, isUnclaimed ? session.emptySince + 2_000 : Infinity)
  const sessionSequence = Number(session.id.slice(2))
  const isFirst = own < sessionEnd || (own === sessionEnd && sequence < sessionSequence)
  return isFirst ? [own, sequence, 0] : [sessionEnd, sessionSequence, token ?? 0]
}

/** The latest time to which renewals can extend the grant. */
export function lastOf({ lastUntil, revokedUntil = Infinity }: ModelRequest): number {
  return Math.min(lastUntil, revokedUntil)
}

export function isRevoked({ revokedUntil, session }: ModelRequest): boolean {
  return revokedUntil !== undefined || session?.revoked !== undefined
}

export function nameOf({ node, epoch, number }: CommandId): string {
  return `${node} ${epoch} ${number}`
}

export function isForOtherLock(memory: ModelTombstone | undefined, lock: string): boolean {
  return memory !== undefined && memory.lock !== null && memory.lock !== lock
}

export function keyOf(session: ModelSession | null, requestId: string): string {
  return `${session?.id ?? ''} ${requestId}`
}

export function grantedTo(request: ModelRequest, at: number): ExpectedResult {
  const { id, lock, session, sequence, token, ttlMs, until, lastUntil, mode, fence, options } = request
  const validForMs = valid(Math.min(session?.deadline ?? until, lastOf(request)) - at)
  const last = lastUntil === Infinity ? {} : { maxValidForMs: valid(lastUntil - at) }
  return {
    kind: 'granted',
    ...last,
    lock,
    token,
    session: session?.id ?? null,
    requestId: id,
    sequence,
    ttlMs: session?.ttlMs ?? ttlMs,
    validForMs,
    run: options.once?.run,
    attempt: request.attempt,
    mode,
    fence: fence ?? undefined,
    permits: mode === 'permits' ? options.permits : undefined,
  }
}

/** Whether the request is compatible with the current holders. */
export function fits({ mode, options: { permits, limit } }: ModelRequest, holders: readonly ModelRequest[]): boolean {
  if (holders.length === 0) return true
  if (mode === 'exclusive' || holders.some((holder) => holder.mode !== mode)) return false
  return mode === 'shared' || holders.reduce((sum, { options }) => sum + options.permits, permits) <= limit
}

export function valid(milliseconds: number): number {
  return Math.max(0, Math.floor(milliseconds * (1 - 1 / 400)) - 1)
}

export function cooldownEnd(
  { heldSince, options: { minHoldMs, lockDelayMs } }: ModelRequest,
  how: string,
  time: number,
) {
  const wasGivenBack = how === 'released' || how === 'session_closed'
  return Math.max(heldSince + minHoldMs, wasGivenBack ? 0 : time + lockDelayMs)
}

export function locksOf({ lock, options }: ModelRequest): readonly string[] {
  return [lock, ...(options.others ?? [])]
}
