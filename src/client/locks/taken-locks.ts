// Another client can revoke or break a lock, or release it by its token. A lock in a session is not renewed by itself, so
// its holder learns of that from the renewals of the session.
//
// From cluster version 5 on, a renewal lists the locks that were taken, and the holder acts on it at once. A revoked lock
// keeps the deadline that the session had before that renewal (H72). Older clusters have no such list, and a long one may
// lack locks that were broken. So when a renewal says that the session has lost more locks than before (H49), or has
// fewer than the client, the client also asks the store which ones are missing, and why.
import type { NamedGrant } from '../calls/acquisition.ts'
import type { LeaseHandle } from '../renewal/lease-manager.ts'
import type { TakenLease } from '../renewal/renewal-state.ts'
import type { Renewed } from '../renewal/renewer-messages.ts'
import { marginMs } from '../shared/clock.ts'
import type { Period } from '../shared/clock.ts'
import { howEnded, lockLost } from '../shared/endings.ts'
import type { StoreEnding } from '../shared/endings.ts'
import { isHoldfastError } from '../shared/errors.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { OnLost } from '../shared/types.ts'
import type { ClientContext } from './client-context.ts'
import type { LeaseEvents } from './held-lease.ts'
import type { HeldLock } from './lock.ts'
import type { Scope } from './scope.ts'

/** The work goes on until it is told, so the reason is asked for only briefly, and only of so many locks. */
const explainMaxMs = 500
const explainedMax = 100
/** For a lease without a deadline. Unlike `Infinity`, it survives the way to the renewer as JSON. */
const foreverMs = Number.MAX_SAFE_INTEGER

interface Watched {
  readonly session: string
  readonly locks: ReadonlySet<HeldLock>
  readonly scope: Scope
}

export class TakenLocks {
  /** How many the session has lost, by the renewals so far. */
  count = 0
  readonly #context: ClientContext
  readonly #watched: Watched
  /** By token. An entry is kept while a request is under way, because its grant may arrive after the renewal. */
  readonly #listed = new Map<number, TakenLease>()
  #isInDoubt = false
  #isComparing = false

  constructor(context: ClientContext, watched: Watched) {
    this.#context = context
    this.#watched = watched
  }

  /** `before` is the deadline that the session had before this renewal. */
  renewed(said: Renewed, { before, onLost }: { readonly before: Period; readonly onLost: OnLost }): void {
    const { locks, scope } = this.#watched
    const listed = this.#listed
    for (const grant of said.taken ?? [])
      listed.set(grant.token, { grant, valid: listed.get(grant.token)?.valid ?? before })
    if (listed.size > 0) for (const lock of locks) this.#applyListed(lock, onLost)
    if (scope.isIdle) listed.clear()
    this.#isInDoubt ||= said.lost > this.count || (said.requests ?? Infinity) < locks.size
    this.count = Math.max(this.count, said.lost)
    if (this.#isInDoubt && !this.#isComparing && !scope.isOver)
      void scope.run(undefined, (signal) => this.#compare(onLost, signal))
  }

  /** Why these grants, which have just arrived, must not be used; null if no renewal has listed any of them. */
  lossOf(grants: readonly NamedGrant[]): HoldfastError | null {
    for (const grant of grants) {
      const listed = this.#listed.get(grant.token)
      if (listed !== undefined) return this.#lossBy(grant, listed.grant)
    }
    return null
  }

  /** Must be called for each new lock. If its loss ends the process, the renewer has to know its token. */
  watch(lock: HeldLock, onLost: OnLost): void {
    if (onLost !== 'abort')
      lock.limitBy(this.#leaseFor(lock, { from: this.#context.environment.clock.now(), ms: foreverMs }, onLost))
    this.#applyListed(lock, onLost)
  }

  /** A grant has arrived that was asked for at this `count`. It may be the one that was lost meanwhile. */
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
      this.#context.leases.hold({ what, ttlMs, sentAt, validForMs, onLost, lost })
  }

  #lossBy({ lock, token }: NamedGrant, ending: StoreEnding): HoldfastError {
    const how = howEnded(ending, ending.endedBy === 'released' ? 'somebody else released it' : 'somebody else ended it')
    return lockLost({ what: `lock ${lock}`, lock, token, session: this.#watched.session, ...how })
  }

  async #compare(onLost: OnLost, signal: StopSignal): Promise<void> {
    const { session, locks } = this.#watched
    // A lock granted while we ask may be missing from the answer.
    const known = [...locks]
    this.#isInDoubt = false
    this.#isComparing = true
    try {
      const { holds } = await this.#context.operations.session(session, { signal })
      const tokens = new Set(holds.map(({ token }) => token))
      const gone = known.filter((lock) => !tokens.has(lock.token) && lock.remainingMs() > 0)
      await Promise.all(
        gone.map(async (lock, place) =>
          this.#lose(lock, place < explainedMax ? await this.#endOf(lock, signal) : {}, onLost),
        ),
      )
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      // The next renewal causes another attempt.
      this.#isInDoubt = true
    } finally {
      this.#isComparing = false
    }
  }

  async #endOf({ name: lock, token }: HeldLock, signal: StopSignal): Promise<StoreEnding> {
    try {
      const { endedBy = 'released', reason } = await this.#context.operations.endings.endOf(
        { lock, token },
        { signal, timeoutMs: explainMaxMs },
      )
      // Older clusters do not tell, and know no other way.
      return { endedBy, reason }
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      return {}
    }
  }

  #lose(held: HeldLock, ending: StoreEnding, onLost: OnLost): void {
    // Locks that we are releasing ourselves are missing, too. Only one that still counts as held was taken away.
    if (held.remainingMs() === 0) return
    held.lose(this.#lossBy({ lock: held.name, token: held.token }, ending))
    if (onLost === 'abort') return
    // A lease with nothing left ends the process like any that is lost. The session keeps its other locks until then.
    const valid = { from: this.#context.environment.clock.now(), ms: onLost === 'kill' ? 0 : marginMs(held.ttlMs) }
    const hold = this.#leaseFor(held, valid, onLost)
    hold({ lost: () => {} }).remainingMs()
  }
}
