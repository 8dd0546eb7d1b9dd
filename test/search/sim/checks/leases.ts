// Checks the evidence for each lease on which a client relies (S5, C33). The lock table must have the grant or session, and must
// not plan to end it before the client stops relying on it, even if cluster time runs at full speed from now on. Most holders
// release or renew long before that time, which would hide a deadline that is too early.
import { assert } from '../../../../src/base/assert.ts'
import type { SessionId, Token } from '../../../../src/base/ids.ts'
import { grantOf, holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import type { LockState, Request, Session } from '../../../../src/lockfsm/state/state.ts'
import type { Belief } from './exclusion.ts'
import { hasRequestEnded } from '../../../../src/lockfsm/state/deadlines.ts'

/** Cluster time is rounded down to whole milliseconds. */
const roundingMs = 1

export class LeaseChecks {
  readonly #state: LockState
  readonly #now: () => number
  /** The virtual time until which responses have guaranteed each grant and each session. */
  readonly #grants = new Map<Token, number>()
  readonly #sessions = new Map<SessionId, number>()

  constructor(state: LockState, now: () => number) {
    this.#state = state
    this.#now = now
  }

  relyOnGrant(token: Token, until: number): void {
    this.#grants.set(token, Math.max(until, this.#grants.get(token) ?? 0))
  }

  relyOnSession(session: SessionId, until: number): void {
    this.#sessions.set(session, Math.max(until, this.#sessions.get(session) ?? 0))
  }

  /** Called after every entry. guarantees.ts checks the leases that have ended. */
  applied(beliefs: readonly Belief[]): void {
    for (const belief of beliefs) this.#checkGrant(belief)
    for (const grant of [...this.#state.locks.values()].flatMap(holdersIn)) {
      const until = grant.token === null ? undefined : this.#grants.get(grant.token)
      // The holder of a Redis key may shorten it, and a broken grant may still wait for its removal.
      if (
        until !== undefined &&
        until > this.#now() &&
        grant.options.key === undefined &&
        !hasRequestEnded(grant, this.#state.time)
      )
        this.#checkEnd(`token ${grant.token}`, plannedEnd(grant), until)
    }
    for (const [id, until] of this.#sessions) {
      const session = this.#state.sessions.get(id)
      if (session === undefined || session.closure !== null || until <= this.#now()) this.#sessions.delete(id)
      else this.#checkEnd(`session ${id}`, plannedEnd(session), until)
    }
  }

  #checkGrant(belief: Belief): void {
    const { client, token } = belief
    const lock = this.#state.locks.get(belief.lock)
    const grant = lock === undefined ? null : grantOf(lock, token)
    assert(grant !== null, () => `S5: ${client} relies on token ${token}, which has ended`)
    this.#checkEnd(`token ${token}`, Math.min(plannedEnd(grant), plannedEnd(grant.session)), belief.until())
  }

  #checkEnd(lease: string, end: number, reliedUntil: number): void {
    const earlyMs = reliedUntil - (this.#now() + end - this.#state.time)
    assert(earlyMs <= roundingMs, () => `S5: ${lease} may end ${earlyMs.toFixed(1)} ms before its guaranteed time`)
  }
}

function plannedEnd(record: Request | Session | null): number {
  return Math.min(record?.deadline ?? Infinity, record?.reclaimAt ?? Infinity)
}
