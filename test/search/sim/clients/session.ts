// The session of a simulated client, shared by its tasks. The first task that needs it opens it. It is renewed in the
// background, sometimes twice at once, until the client closes it, abandons it, or learns that it has ended.
//
// Some sessions declare support for revocation and keep a deadline for each lock. The others apply every renewal to all
// their locks, as the clients of earlier releases do.
import { assert } from '../../../../src/base/assert.ts'
import { asRequestId } from '../../../../src/base/ids.ts'
import type { SessionId, Token } from '../../../../src/base/ids.ts'
import { Caller } from './caller.ts'
import type { ClientDeps, PreferredNode } from './caller.ts'
import { isDecided } from '../machines/api.ts'
import type { Random } from '../../../support/random.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { Renewal } from '../machines/api.ts'

export interface SessionHandle {
  readonly id: SessionId
  readonly ttlMs: number
  /** The virtual time until which the client relies on the session. */
  until: number
  /** The virtual time until which the client relies on each lock; null if the session does not support revocation. */
  readonly locksUntil: Map<Token, number> | null
  hasEnded: boolean
  /** When the client closed the session, or learned that it had ended. */
  endedAt: number
  /** The session's own random source, so that its choices depend on its name only. */
  readonly random: Random
  readonly caller: Caller
}

/**
 * Records a grant in the session. Returns a function that gives the time until which the client relies on that grant.
 */
export function trackGrant(session: SessionHandle, token: Token, until: number): () => number {
  session.until = Math.max(session.until, until)
  session.locksUntil?.set(token, until)
  return () => session.locksUntil?.get(token) ?? session.until
}

export class ClientSession {
  readonly #deps: ClientDeps
  readonly #home: PreferredNode
  #current: SessionHandle | null = null
  #isOpening = false
  #opened = 0
  #renewals = 0

  constructor(deps: ClientDeps, home: PreferredNode) {
    this.#deps = deps
    this.#home = home
  }

  get isOpen(): boolean {
    return this.#current !== null
  }

  /** Returns the current session or opens one. Returns null if opening fails, or another task is still opening one. */
  *get(): Task<SessionHandle | null> {
    if (this.#current === null && !this.#isOpening) {
      this.#isOpening = true
      this.#current = yield* this.#open()
      this.#isOpening = false
      if (this.#current !== null) start(this.#renew(this.#current))
    }
    return this.#current
  }

  /** Records that the session has ended. If it was revoked, the client relies on its locks until their deadline. */
  markEnded(session: SessionHandle, { revoked }: { readonly revoked?: boolean } = {}): void {
    if (this.#current === session) this.#current = null
    if (revoked === true) return
    session.hasEnded = true
    session.endedAt = Math.min(session.endedAt, this.#deps.timeline.now)
  }

  /** Abandons the session as a dead client would: it is neither renewed nor closed. */
  abandon(): void {
    this.#current = null
  }

  *close(): Task {
    const session = this.#current
    if (session === null) return
    this.markEnded(session)
    const { id, caller } = session
    // TTLs are random, so one session in three is closed by force.
    const query = session.ttlMs % 3 === 0 ? { force: 'true' } : {}
    const request = { operation: 'closeSession', params: { session: id }, query } as const
    const response = yield* caller.retry(3, request, { timeoutMs: 8000 })
    if (isDecided(response)) this.#deps.checks.guarantees.sessionClosed(id)
  }

  *#open(): Task<SessionHandle | null> {
    const { timeline, name, style } = this.#deps
    const random = this.#deps.random.fork(`session ${++this.#opened}`)
    const caller = new Caller({ ...this.#deps, random, home: this.#home })
    const requestId = asRequestId(`${name}-session-${this.#opened}-0000000000`)
    const ttlMs = random.whole(...style.ttlMs)
    const supportsRevoke = random.fork('revoke').chance(0.5)
    for (let attempt = 0; attempt < 4; attempt++) {
      const body = { supportsRevoke, requestId, ttlMs, name: `${name} opens ${this.#opened}.${attempt}` }
      const sentAt = timeline.now
      const response = yield* caller.call({ operation: 'openSession', body })
      if (!isDecided(response)) continue
      if (response.kind === 'rejected') return null
      const { session: id, validForMs } = response.body
      const until = this.#deps.trackGuarantee({ token: null, session: id, sentAt, validForMs })
      this.#deps.shared.lastSession = id
      const locksUntil = supportsRevoke ? new Map<Token, number>() : null
      return { id, ttlMs, until, locksUntil, hasEnded: false, endedAt: Infinity, random, caller }
    }
    return null
  }

  /** Renews the session for as long as the client uses it. */
  *#renew(session: SessionHandle): Task {
    const { timeline, style } = this.#deps
    const { random } = session
    const isOurs = () => this.#current === session
    while (isOurs()) {
      yield* sleep(timeline, (session.ttlMs / 3) * random.between(0.5, 1.2))
      if (!isOurs()) return
      if (random.chance(style.duplicateChance)) start(this.#renewOnce(session))
      yield* random.chance(0.15) ? this.#renewWithOther(session) : this.#renewOnce(session)
    }
  }

  /** Renews the session in one call with the newest session of any client. */
  *#renewWithOther(session: SessionHandle): Task {
    const { timeline, shared } = this.#deps
    const sessions = [...new Set([shared.lastSession ?? session.id, session.id])]
    const sentAt = timeline.now
    const response = yield* session.caller.call({ operation: 'renewSessions', body: { sessions } })
    const renewed =
      response.kind === 'ok' ? response.body.renewed.find((each) => each.session === session.id) : undefined
    if (renewed !== undefined) this.#renewed(session, renewed, sentAt)
  }

  *#renewOnce(session: SessionHandle): Task {
    const { timeline, style } = this.#deps
    const { random, caller } = session
    yield* sleep(timeline, random.between(0, 100))
    // A unique TTL shows whether the response belongs to this renewal (H1).
    const baseMs = random.chance(style.habits.changeTtl) ? random.whole(...style.ttlMs) : session.ttlMs
    const ttlMs = random.chance(0.8) ? baseMs + (++this.#renewals % 500) : undefined
    const sentAt = timeline.now
    const request = { operation: 'renewSession', params: { session: session.id }, body: { ttlMs } } as const
    const response = yield* caller.call(request, { timeoutMs: session.ttlMs })
    if (!isDecided(response)) return
    if (response.kind === 'rejected') {
      const { code, revoked = false } = response.problem
      const isEarly = timeline.now < session.until && !session.hasEnded && this.#deps.clockRate !== null
      assert(revoked || !isEarly, () => `S5: ${session.id} is refused as ${code} before its time`)
      return this.markEnded(session, response.problem)
    }
    const renewed = response.body
    assert(
      ttlMs === undefined || renewed.ttlMs === ttlMs,
      () => `H1: a renewal to ${ttlMs} ms was answered with ${renewed.ttlMs} ms`,
    )
    this.#renewed(session, renewed, sentAt)
  }

  #renewed(session: SessionHandle, renewed: Renewal, sentAt: number): void {
    const { timeline } = this.#deps
    assert(renewed.session === session.id, () => `H1: a renewal of ${session.id} was answered for ${renewed.session}`)
    const until = this.#deps.trackGuarantee({
      token: null,
      session: session.id,
      sentAt,
      validForMs: renewed.validForMs,
    })
    session.until = Math.max(session.until, until)
    for (const [token, before] of session.locksUntil ?? []) {
      const isCovered = timeline.now < before && renewed.taken?.some((each) => each.token === token) !== true
      if (isCovered) session.locksUntil?.set(token, Math.max(before, until))
    }
  }
}
