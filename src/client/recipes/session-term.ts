// One term of `runInSession`: the work in one session, from its start until that session is closed.
//
// 1. The work runs until it returns. A loss, the caller or a close only tells it and all holders in the session to stop.
// 2. The remaining holders are told to stop, and return. The session is still renewed, unless it was lost.
// 3. The session is closed, which releases the member lock and all other locks.
import type { ClientContext, EndOptions, OpenResource } from '../leases/context.ts'
import type { HeldLock } from '../leases/lock.ts'
import { RunningWork } from '../leases/running-work.ts'
import type { Timer } from '../runtime/clock.ts'
import { report } from '../runtime/report.ts'
import { listenTo, settlesWithin } from '../runtime/stop-signal.ts'
import { aborted, categoryOf, closed, hasSessionEnded, isHoldfastError, lockLost } from '../types/errors.ts'
import type { HoldfastError } from '../types/errors.ts'
import type { SessionWork } from '../types/groups.ts'
import type { TermEnd } from './campaign.ts'
import { rejectLazyResult } from './lazy-work.ts'
import type { HeldSession } from './session.ts'
import type { Supervisor } from './supervisor.ts'
import { scheduleOverlapWarning } from './with-lock.ts'

export interface JoinedSession {
  readonly session: HeldSession
  readonly member: HeldLock | null
}

/** How long an unavailable cluster may delay the check for a loss that no renewal has reported yet. */
const lossCheckMs = 1000

export class SessionTerm implements OpenResource {
  readonly what = 'session'
  readonly name: string
  readonly ttlMs: number
  readonly #context: ClientContext
  readonly #session: HeldSession
  readonly #member: HeldLock | null
  readonly #supervisor: Supervisor
  readonly #work: RunningWork
  readonly #closed = Promise.withResolvers<void>()
  /** The first of the events that end step 1. Later ones change nothing. */
  #cause: 'returned' | 'lost' | 'stopped' | null = null
  #overlapWarning: Timer | null = null

  constructor(context: ClientContext, { session, member }: JoinedSession, supervisor: Supervisor) {
    this.name = session.id
    this.ttlMs = session.ttlMs
    this.#context = context
    this.#session = session
    this.#member = member
    this.#supervisor = supervisor
    this.#work = new RunningWork(context.runningWork, member === null ? [session] : [member, session])
  }

  async run(work: SessionWork): Promise<TermEnd> {
    const session = this.#session
    session.workResources.add(this)
    const leave = this.#listen()
    const end = await this.#callWork(work)
    await session.whenInnerWorkEnded(this.#work)
    leave()
    this.#overlapWarning?.cancel()
    this.#work.finish()
    this.#closed.resolve(this.#close(end))
    await this.#closed.promise
    session.workResources.remove(this)
    return end
  }

  /** Waits for step 3. Rejects with `reason` if the work was given up, so that the session is left to expire. */
  async end(reason: HoldfastError, { signal, timeoutMs = this.#context.options.timeoutMs }: EndOptions): Promise<void> {
    const limit = { delayMs: timeoutMs, signal }
    if (!this.#work.isGivenUp && (await settlesWithin(this.#context.environment, this.#closed.promise, limit))) return
    if (this.#session.loss === null) throw reason
  }

  /** Passes each reason to stop on to the session. Returns the function that stops listening to the supervisor. */
  #listen(): () => void {
    const session = this.#session
    const member = this.#member
    onAbort(session.signal, () => this.#onStop(session.signal.reason))
    if (member !== null) {
      onAbort(member.signal, () => session.stopWithoutMember(member.name, member.signal.reason))
      member.beforeRelease = () => session.stop(closed(`the membership as ${member.name}`))
      member.whenEnded((end) => {
        if (end.kind === 'lost' && this.#work.isRunning)
          this.#overlapWarning = scheduleOverlapWarning(this.#context, member.name, end.reason)
      })
    }
    const { signal } = this.#supervisor
    return onAbort(signal, () => session.stop(this.#context.closing.aborted ? closed('the client') : aborted(signal)))
  }

  #onStop(reason: HoldfastError): void {
    if (this.#cause !== null) return
    if (reason.code === 'lock_lost') this.#recordLoss(reason)
    else this.#cause = 'stopped'
  }

  #recordLoss({ message }: HoldfastError): void {
    const lock = this.#member?.name
    const next = lock === undefined ? 'opens a new session' : `joins again as ${lock}`
    this.#cause = 'lost'
    this.#context.options.onTrouble({
      kind: 'session_lost',
      message: `${message}. This client ${next} once the work has returned`,
      session: this.name,
      ...(lock !== undefined && { lock }),
    })
  }

  /** Step 1. It ends by telling the remaining holders to stop. */
  async #callWork(work: SessionWork): Promise<TermEnd> {
    const session = this.#session
    const member = this.#member
    let failure: { readonly error: unknown } | null = null
    try {
      session.assertHeld()
      const result = await this.#work.call(() => work(member === null ? session : Object.assign(session, { member })))
      rejectLazyResult('runInSession', member?.name ?? `session ${this.name}`, result)
    } catch (error) {
      failure = { error }
    }
    // Reading a deadline that has passed reports its loss.
    for (const lease of this.#work.locks) lease.remainingMs()
    if (this.#cause === null) {
      this.#cause = 'returned'
      session.stop(closed(`session ${this.name}`))
      const loss = await this.#findUnreportedLoss()
      if (loss !== null) this.#recordLoss(loss)
    }
    if (failure !== null) this.#reportFailure(failure.error)
    if (this.#cause === 'lost') return 'lost'
    return this.#cause === 'returned' && failure !== null ? 'failed' : 'finished'
  }

  /** Work can learn of a loss from one of its calls, and end because of that before any renewal has reported it. */
  async #findUnreportedLoss(): Promise<HoldfastError | null> {
    const { name: session } = this
    const member = this.#member
    try {
      const tokens = await this.#session.readTokens({ signal: this.#supervisor.signal, timeoutMs: lossCheckMs })
      if (member === null || tokens.includes(member.token)) return null
      return lockLost({ what: `lock ${member.name}`, why: 'another client ended it' })
    } catch (error) {
      return hasSessionEnded(error) ? lockLost({ what: `session ${session}`, why: 'it has ended' }) : null
    }
  }

  /** Step 3. The next term needs the old session closed, but the last one must not wait for an outage to end. */
  async #close(end: TermEnd): Promise<void> {
    const supervisor = this.#supervisor
    const isLast = (): boolean => end === 'finished' || supervisor.signal.aborted
    if (!isLast()) await this.#session.closeThroughOutage(supervisor.signal)
    // If the caller has aborted meanwhile, that may have canceled the request, so it is sent again.
    if (!isLast()) return
    await this.#session.closeWithoutWaiting().catch((error: unknown) => {
      supervisor.reportFailedTerm(
        `the work of runInSession() has ended, but closing session ${this.name} failed`,
        error,
      )
    })
  }

  #reportFailure(error: unknown): void {
    if (this.#cause === 'returned')
      this.#supervisor.reportFailedTerm('the work of runInSession() failed, so it is repeated in a new session', error)
    else if (!isCausedByStop(error, this.#session.signal.reason))
      report('the work of runInSession() failed after it was told to stop', error)
  }
}

/** Like `listenTo`, but calls the listener at once if the signal has aborted. */
function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const leave = listenTo(signal, listener)
  if (signal.aborted) listener()
  return leave
}

/** Whether the error only repeats that the work was told to stop, or that its session or locks have ended. */
function isCausedByStop(error: unknown, reason: unknown): boolean {
  if (isHoldfastError(error)) return categoryOf(error) === 'ended' || categoryOf(error) === 'canceled'
  return error instanceof Error && (error.name === 'AbortError' || error.cause === reason)
}
