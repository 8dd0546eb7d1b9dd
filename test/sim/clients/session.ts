// The session of a simulated client, shared by its tasks. The first task that needs it opens it. It is renewed in the
// background, sometimes twice at once, until the client closes it, abandons it, or learns that it has ended.
//
// Some sessions declare support for revocation and keep a deadline for each lock. The others apply every renewal to all
// their locks, as the clients of earlier releases do.
import { assert } from '../../../src/base/assert.ts'
import { asRequestId } from '../../../src/base/ids.ts'
import type { SessionId, Token } from '../../../src/base/ids.ts'
import type { Revoked } from '../../../src/lockfsm/state/outcome.ts'
import { Caller } from './call.ts'
import type { ClientParts, Home } from './call.ts'
import { isDefinitelyNotDone } from '../machines/frontend.ts'
import type { Random } from '../engine/random.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'

export interface SessionHandle {
  readonly id: SessionId
  readonly ttlMs: number
  /** The virtual time until which the client relies on the session. */
  until: number
  /** The virtual time until which the client relies on each lock; null if the session does not support revocation. */
  readonly locksUntil: Map<Token, number> | null
  isOver: boolean
  /** When the client closed the session, or learned that it had ended. */
  overAt: number
  /** The session's own random source, so that its choices depend on its name only. */
  readonly random: Random
  readonly caller: Caller
}

/**
 * Records a grant in the session. Returns a function that gives the time until which the client relies on that grant.
 */
export function countOn(session: SessionHandle, token: Token, until: number): () => number {
  session.until = Math.max(session.until, until)
  session.locksUntil?.set(token, until)
  return () => session.locksUntil?.get(token) ?? session.until
}

export class ClientSession {
  readonly #parts: ClientParts
  readonly #home: Home
  #current: SessionHandle | null = null
  #isOpening = false
  #opened = 0
  #renewals = 0

  constructor(parts: ClientParts, home: Home) {
    this.#parts = parts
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
  over(session: SessionHandle, { revoked }: Revoked = {}): void {
    if (this.#current === session) this.#current = null
    if (revoked === true) return
    session.isOver = true
    session.overAt = Math.min(session.overAt, this.#parts.timeline.now)
  }

  /** Abandons the session as a dead client would: it is neither renewed nor closed. */
  forget(): void {
    this.#current = null
  }

  *close(): Task {
    const session = this.#current
    if (session === null) return
    this.over(session)
    const { id, caller } = session
    // TTLs are random, so one session in three is revoked instead of closed.
    const kind = session.ttlMs % 3 === 0 ? 'revokeSession' : 'closeSession'
    for (let attempt = 0; attempt < 3; attempt++) {
      const reply = yield* caller.call({
        build: () => ({ kind, session: id }),
        waitMs: 0,
        patienceMs: 8000,
      })
      if (reply.kind !== 'outcome') continue
      this.#parts.checks.promises.sessionClosed(id)
      return
    }
  }

  *#open(): Task<SessionHandle | null> {
    const { timeline, checks, name, style } = this.#parts
    const random = this.#parts.random.fork(`session ${++this.#opened}`)
    const caller = new Caller({ ...this.#parts, random, home: this.#home })
    const requestId = asRequestId(`${name}-session-${this.#opened}-0000000000`)
    const ttlMs = random.whole(...style.ttlMs)
    const supportsRevoke = random.fork('revoke').chance(0.5)
    for (let attempt = 0; attempt < 4; attempt++) {
      const mark = `${name} opens ${this.#opened}.${attempt}`
      const sentAt = timeline.now
      const reply = yield* caller.call({
        build: (submittedAt) => ({
          kind: 'openSession',
          supportsRevoke,
          requestId,
          ttlMs,
          name: mark,
          metadata: null,
          submittedAt,
        }),
        waitMs: 0,
        patienceMs: random.pick(style.patienceMs),
      })
      if (isDefinitelyNotDone(reply)) checks.answers.definitelyNotDone(mark, reply.code)
      if (reply.kind !== 'outcome') continue
      checks.answers.answered(mark, reply.result)
      if (reply.result.kind !== 'sessionOpened') return null
      const { session: id, validForMs } = reply.result
      const until = this.#parts.assured({ token: null, session: id, sentAt, validForMs })
      this.#parts.shared.lastSession = id
      const locksUntil = supportsRevoke ? new Map<Token, number>() : null
      return { id, ttlMs, until, locksUntil, isOver: false, overAt: Infinity, random, caller }
    }
    return null
  }

  /** Renews the session for as long as the client uses it. */
  *#renew(session: SessionHandle): Task {
    const { timeline, style } = this.#parts
    const { random } = session
    const isOurs = () => this.#current === session
    while (isOurs()) {
      yield* sleep(timeline, (session.ttlMs / 3) * random.between(0.5, 1.2))
      if (!isOurs()) return
      if (random.chance(style.twin)) start(this.#renewOnce(session))
      yield* this.#renewOnce(session)
    }
  }

  *#renewOnce(session: SessionHandle): Task {
    const { timeline } = this.#parts
    const { random, caller } = session
    yield* sleep(timeline, random.between(0, 100))
    // A unique TTL shows whether the response belongs to this renewal (H1).
    const ttlMs = random.chance(0.8) ? session.ttlMs + (++this.#renewals % 500) : null
    const sentAt = timeline.now
    const reply = yield* caller.call({
      build: () => ({ kind: 'renewSessions', renewals: [{ session: session.id, ttlMs }] }),
      waitMs: 0,
      patienceMs: session.ttlMs,
    })
    if (reply.kind !== 'outcome' || reply.result.kind !== 'sessionsRenewed') return
    const [renewed] = reply.result.renewals
    assert(renewed?.session === session.id, () => `H1: a renewal of ${session.id} was answered for ${renewed?.session}`)
    if ('revoked' in renewed) return this.over(session, renewed)
    if ('refusal' in renewed) {
      const isBroken = timeline.now < session.until && !session.isOver && this.#parts.clockRate !== null
      assert(!isBroken, () => `S5: ${session.id} is refused as ${renewed.refusal} before its time`)
      this.over(session)
      return
    }
    assert(
      ttlMs === null || renewed.ttlMs === ttlMs,
      () => `H1: a renewal to ${ttlMs} ms was answered with ${renewed.ttlMs} ms`,
    )
    const until = this.#parts.assured({ token: null, session: session.id, sentAt, validForMs: renewed.validForMs })
    session.until = Math.max(session.until, until)
    for (const [token, before] of session.locksUntil ?? []) {
      const isCovered = timeline.now < before && renewed.taken?.some((each) => each.token === token) !== true
      if (isCovered) session.locksUntil?.set(token, Math.max(before, until))
    }
  }
}
