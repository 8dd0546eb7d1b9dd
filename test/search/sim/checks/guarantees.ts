// Checks the guarantees in responses against the log for as long as they apply. A grant or session does not expire
// before its guaranteed time (S5). An acknowledged operation has happened (S3). A canceled request neither holds nor
// waits for the lock, even if copies of it are still in flight (S4).
import { assert } from '../../../../src/base/assert.ts'
import type { ClusterTime, LockName, RequestId, SessionId, Token } from '../../../../src/base/ids.ts'
import type { RequestCancelled } from '../../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { viewRequest } from '../../../../src/lockfsm/views/queries.ts'
import { viewSession } from '../../../support/lockfsm/view-session.ts'
import type { AppliedEntry, LifetimeChecks } from './lifetimes.ts'

export interface RequestName {
  readonly lock: LockName
  readonly session: SessionId | null
  readonly requestId: RequestId
}

/** The minimum lifetime of a canceled request's tombstone, in cluster time. */
const tombstoneMs = 50_000

export class GuaranteeChecks {
  readonly #state: LockState
  readonly #lifetimes: LifetimeChecks
  #cancelled: { readonly request: RequestName; readonly until: ClusterTime | number }[] = []
  /** Cancellations with a revoked key, by log index and request id. They leave no tombstone to reject a late acquire. */
  readonly #cancelledWithRevokedKey = new Set<string>()

  constructor(state: LockState, lives: LifetimeChecks) {
    this.#state = state
    this.#lifetimes = lives
  }

  /**
   * Checks a response's guarantee that a grant or session lasts until the virtual time `until`. Call it again at that
   * time.
   */
  checkValidUntil(promised: { token: Token | null; session: SessionId | null; until: number }): void {
    const grant = promised.token === null ? null : this.#lifetimes.grants.get(promised.token)
    assert(grant !== undefined, () => `S3: nobody was ever granted the answered token ${promised.token}`)
    const life = promised.session === null ? null : this.#lifetimes.sessions.get(promised.session)
    assert(life !== undefined, () => `S3: the answered session ${promised.session} was never opened`)
    for (const ended of [grant?.ended, life?.ended]) {
      if (ended === null || ended === undefined || ended.wasRequested || ended.at >= promised.until) continue
      const what = promised.token === null ? `session ${promised.session}` : `token ${promised.token}`
      assert(
        false,
        () => `S5: ${what} ended at ${ended.at.toFixed(1)} ms, promised until ${promised.until.toFixed(1)} ms`,
      )
    }
  }

  released(token: Token): void {
    const grant = this.#lifetimes.grants.get(token)
    assert(grant !== undefined && grant.ended !== null, () => `S3: token ${token} was answered as released, but holds`)
  }

  sessionClosed(session: SessionId): void {
    assert(
      viewSession(this.#state, session) === 'ended',
      () => `S3: session ${session} was answered as closed, but lives`,
    )
  }

  /** Checks a successful cancellation, whose outcome in the entry at `index` was `state`. */
  cancelled(request: RequestName, { index, state }: { index: number; state: RequestCancelled['state'] }): void {
    if (state === 'none' && this.#cancelledWithRevokedKey.has(`${index} ${request.requestId}`)) return
    this.#cancelled.push({ request, until: this.#state.time + tombstoneMs })
    this.#checkCancelled()
  }

  /** Must be called after every entry. */
  entryApplied({ index, commands }: AppliedEntry): void {
    for (const { command } of commands) {
      if (command.kind === 'cancelRequest' && command.by?.limit === 0)
        this.#cancelledWithRevokedKey.add(`${index} ${command.requestId}`)
    }
    this.#checkCancelled()
  }

  #checkCancelled(): void {
    this.#cancelled = this.#cancelled.filter(({ until }) => this.#state.time < until)
    for (const { request } of this.#cancelled) {
      const state = viewRequest(this.#state, request)?.state ?? 'none'
      const isOver = state === 'none' || state === 'ended'
      assert(isOver, () => `S4: request ${request.requestId} was answered as cancelled, but is ${state}`)
    }
  }
}
