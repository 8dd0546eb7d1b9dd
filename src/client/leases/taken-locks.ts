// Detects locks that were taken from a session: revoked, broken, or released by another client that had the token. Such
// locks are not renewed individually, so the session's renewals must reveal the loss.
//
// A renewal lists the taken locks, and the client acts on the list at once. A revoked lock keeps the deadline that the
// session had before that renewal (H72). A long list may omit broken locks. So if a renewal reports more lost locks than
// before (H49), or fewer requests than the client has locks, the client also asks the cluster which locks are missing and why.
import type { NamedGrant } from '../calls/acquisition.ts'
import { isOversized } from '../calls/call.ts'
import type { LeaseHandle } from './renewal/lease-manager.ts'
import type { TakenLease } from './renewal/renewal-state.ts'
import type { LeaseRenewal } from './renewal/messages.ts'
import { marginMs } from '../runtime/clock.ts'
import type { Period } from '../runtime/clock.ts'
import { howEnded, isHoldfastError, lockLost } from '../types/errors.ts'
import type { EndReason, HoldfastError } from '../types/errors.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { OnLost } from '../types/locks.ts'
import type { ClientContext } from './context.ts'
import type { LeaseEvents } from './held-lease.ts'
import type { HeldLock } from './lock.ts'
import type { Scope } from './scope.ts'

/** Limits on looking up why locks ended. They are tight because the work continues until its holder is notified. */
const explainMaxMs = 500
const explainedMax = 100
/** The duration of a lease without a deadline. Unlike `Infinity`, it survives being sent to the renewer as JSON. */
const foreverMs = Number.MAX_SAFE_INTEGER

interface TrackedSession {
  readonly session: string
  readonly cluster: string | null
  readonly locks: ReadonlySet<HeldLock>
  readonly scope: Scope
  /** Stops renewing the session, and loses it with all its locks. */
  readonly lose: (reason: HoldfastError) => void
}

export class TakenLocks {
  /** The number of locks that the session has lost, according to its renewals. */
  count = 0
  readonly #context: ClientContext
  readonly #tracked: TrackedSession
  /**
   * Taken locks by token. Entries are kept while an acquire is pending, because its grant may arrive after the renewal.
   */
  readonly #listed = new Map<number, TakenLease>()
  #isInDoubt = false
  #isReconciling = false

  constructor(context: ClientContext, watched: TrackedSession) {
    this.#context = context
    this.#tracked = watched
  }

  /** Processes a session renewal. `before` is the session's deadline before this renewal. */
  renewed(renewal: LeaseRenewal, { before, onLost }: { readonly before: Period; readonly onLost: OnLost }): void {
    const { locks, scope } = this.#tracked
    const listed = this.#listed
    for (const grant of renewal.taken ?? [])
      listed.set(grant.token, { grant, valid: listed.get(grant.token)?.valid ?? before })
    if (listed.size > 0) for (const lock of locks) this.#applyListed(lock, onLost)
    if (scope.isIdle) listed.clear()
    this.#isInDoubt ||= renewal.lost > this.count || (renewal.requests ?? Infinity) < locks.size
    this.count = Math.max(this.count, renewal.lost)
    if (this.#isInDoubt && !this.#isReconciling && !scope.hasEnded)
      void scope.run(undefined, (signal) => this.#reconcile(onLost, signal))
  }

  /** Returns the loss error if a renewal has already listed one of these new grants as taken, and otherwise null. */
  lossOf(grants: readonly NamedGrant[]): HoldfastError | null {
    for (const grant of grants) {
      const listed = this.#listed.get(grant.token)
      if (listed !== undefined) return this.#lossBy(grant, listed.grant)
    }
    return null
  }

  /** Must be called for each new lock. If losing the lock ends the process, the renewer has to know its token. */
  watch(lock: HeldLock, onLost: OnLost): void {
    if (onLost !== 'abort')
      lock.limitBy(this.#leaseFor(lock, { from: this.#context.environment.clock.now(), ms: foreverMs }, onLost))
    this.#applyListed(lock, onLost)
  }

  /**
   * Notes a new grant that was requested at this loss count. If the count has changed, the grant may be the lost lock.
   */
  grantedSince(count: number): void {
    this.#isInDoubt ||= count !== this.count
  }

  #applyListed(lock: HeldLock, onLost: OnLost): void {
    const listed = this.#listed.get(lock.token)
    if (listed === undefined) return
    const { grant, valid } = listed
    if (grant.endedBy === 'revoked') lock.revoke(grant.reason, this.#leaseFor(lock, valid, onLost))
    else this.#lose(lock, grant, onLost)
  }

  #leaseFor({ name: lock, token, ttlMs }: HeldLock, { from: sentAt, ms: validForMs }: Period, onLost: OnLost) {
    const what = { kind: 'lock', lock, token } as const
    return ({ lost }: Pick<LeaseEvents, 'lost'>): LeaseHandle =>
      this.#context.leases.hold({ what, ttlMs, sentAt, validForMs, onLost, lost, isFixed: true })
  }

  #lossBy({ lock, token }: NamedGrant, ending: EndReason): HoldfastError {
    const how = howEnded(
      ending,
      ending.endedBy === 'released' ? 'another client released it' : 'another client ended it',
    )
    return lockLost({ what: `lock ${lock}`, lock, token, session: this.#tracked.session, ...how })
  }

  async #reconcile(onLost: OnLost, signal: StopSignal): Promise<void> {
    const { session, cluster, locks } = this.#tracked
    // Snapshot the locks first, because one that is granted during the request may be missing from the response.
    const known = [...locks]
    this.#isInDoubt = false
    this.#isReconciling = true
    try {
      const tokens = new Set(await this.#context.operations.sessionTokens(session, { signal, cluster }))
      const gone = known.filter((lock) => !tokens.has(lock.token) && lock.remainingMs() > 0)
      await Promise.all(
        gone.map(async (lock, index) =>
          this.#lose(lock, index < explainedMax ? await this.#endReason(lock, signal) : {}, onLost),
        ),
      )
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      if (isOversized(error)) this.#loseSession(error, onLost)
      // Otherwise, try again after the next renewal.
      else this.#isInDoubt = true
    } finally {
      this.#isReconciling = false
    }
  }

  async #endReason({ name: lock, token, cluster }: HeldLock, signal: StopSignal): Promise<EndReason> {
    try {
      return await this.#context.operations.endReason({ lock, token }, { signal, cluster, timeoutMs: explainMaxMs })
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      return {}
    }
  }

  #lose(held: HeldLock, ending: EndReason, onLost: OnLost): void {
    // Locks that this client is releasing are also missing. Only a lock that still counts as held was taken away.
    if (held.remainingMs() === 0) return
    held.lose(this.#lossBy({ lock: held.name, token: held.token }, ending))
    this.#applyOnLost(held, onLost)
  }

  /** The client cannot tell which locks were taken, so none of them is safe to use. */
  #loseSession(cause: HoldfastError, onLost: OnLost): void {
    const { session, locks, lose } = this.#tracked
    const [anyLock] = locks
    const why = 'locks were taken from it, and the response that says which is too large. Upgrade every node'
    lose(lockLost({ what: `session ${session}`, why, session, cause }))
    if (anyLock !== undefined) this.#applyOnLost(anyLock, onLost)
  }

  #applyOnLost(held: HeldLock, onLost: OnLost): void {
    if (onLost === 'abort') return
    // Register an expired lease, which ends the process like any lost lease. The session keeps its other locks until
    // then.
    const valid = { from: this.#context.environment.clock.now(), ms: onLost === 'kill' ? 0 : marginMs(held.ttlMs) }
    const hold = this.#leaseFor(held, valid, onLost)
    hold({ lost: () => {} }).remainingMs()
  }
}
