// Somebody else can break a lock, or release it by its token. A lock in a session is not renewed by itself, so its holder
// would not notice and would work on beside the next holder. It finds out in two steps: a renewal says that the session
// has lost more locks than before (H49) or, in older clusters, has fewer than the client. Then the store says which ones
// are missing, and why.
import { marginMs } from '../shared/clock.ts'
import { howEnded, lockLost } from '../shared/endings.ts'
import type { StoreEnding } from '../shared/endings.ts'
import { isHoldfastError } from '../shared/errors.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { OnLost } from '../shared/types.ts'
import type { ClientContext } from './client-context.ts'
import type { HeldLock } from './lock.ts'
import type { Scope } from './scope.ts'

/** The work goes on until it is told, so the reason is asked for only briefly, and only of so many locks. */
const explainMaxMs = 500
const explainedMax = 100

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
  #isInDoubt = false
  #isComparing = false

  constructor(context: ClientContext, watched: Watched) {
    this.#context = context
    this.#watched = watched
  }

  renewed(said: { readonly requests: number; readonly lost: number }, onLost: OnLost): void {
    const { locks, scope } = this.#watched
    this.#isInDoubt ||= said.lost > this.count || said.requests < locks.size
    this.count = Math.max(this.count, said.lost)
    if (this.#isInDoubt && !this.#isComparing && !scope.isOver)
      void scope.run(undefined, (signal) => this.#compare(onLost, signal))
  }

  /** A grant has arrived that was asked for at this `count`. It may be the one that was lost meanwhile. */
  grantedSince(count: number): void {
    this.#isInDoubt ||= count !== this.count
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
    const { name: lock, token, ttlMs } = held
    const { leases, environment } = this.#context
    const how = howEnded(ending, ending.endedBy === 'released' ? 'somebody else released it' : 'somebody else ended it')
    held.lose(lockLost({ what: `lock ${lock}`, lock, token, session: this.#watched.session, ...how }))
    if (onLost === 'abort') return
    // A lease with nothing left ends the process like any that is lost. The session keeps its other locks until then.
    const validForMs = onLost === 'kill' ? 0 : marginMs(ttlMs)
    leases
      .hold({
        what: { kind: 'lock', lock, token },
        ttlMs,
        sentAt: environment.clock.now(),
        validForMs,
        onLost,
        lost: () => {},
      })
      .remainingMs()
  }
}
