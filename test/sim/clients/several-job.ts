// A job that acquires two or three locks in one multi-lock request, and releases them together or one by one. It
// misbehaves like the other jobs (job.ts), and other clients may break one of its locks.
import { assert } from '../../../src/base/assert.ts'
import { asRequestId } from '../../../src/base/ids.ts'
import type { Acquire, Command } from '../../../src/lockfsm/state/command.ts'
import type { Granted, Result } from '../../../src/lockfsm/state/outcome.ts'
import { defaultTerms } from '../../../src/lockfsm/state/terms.ts'
import { exclusive } from '../../linearizability/lock-model.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import { isDefinitelyNotDone } from '../machines/frontend.ts'
import { Caller } from './call.ts'
import type { JobParts } from './job.ts'
import { countOn } from './session.ts'
import type { SessionHandle } from './session.ts'

type Request = Omit<Acquire, 'owner' | 'submittedAt'>

interface Held extends Pick<Granted, 'lock' | 'token'> {
  /** The virtual time until which the response guarantees the grant. */
  readonly until: number
}

export class SeveralJob {
  readonly #parts: JobParts
  readonly #caller: Caller
  #attempts = 0
  /** Attempts that may still be in flight or may have obtained the locks. */
  #hopeful = 0

  constructor(parts: JobParts) {
    this.#parts = parts
    this.#caller = new Caller(parts)
  }

  *run(): Task {
    const { random, style, timeline, session: own } = this.#parts
    const session = random.chance(style.withSession) ? yield* own.get() : null
    const held = yield* this.#acquire(this.#request(session), session)
    if (held.length === 0) return
    for (const grant of held) this.#believe(grant, session)
    yield* sleep(timeline, random.exponential(style.holdMs))
    // Sometimes the client dies while holding the locks.
    if (random.chance(0.05)) return session === null ? undefined : own.forget()
    for (const together of random.chance(0.6) ? [held] : held.map((grant) => [grant]))
      yield* this.#release(together, session)
  }

  #request(session: SessionHandle | null): Request {
    const { random, style, locks, name } = this.#parts
    const lock = random.pick(locks)
    const rest = locks.filter((each) => each !== lock)
    const waitMs = random.pick(style.waitMs)
    return {
      kind: 'acquire',
      ...defaultTerms,
      lock,
      others: [...new Set([random.pick(rest), random.pick(rest)])],
      session: session?.id ?? null,
      requestId: asRequestId(`${name}-several-0000000000`),
      ttlMs: session === null ? random.whole(...style.ttlMs) : null,
      waitMs,
      pollMs: session === null ? waitMs : random.pick([200, 2000, 20_000]),
      metadata: null,
    }
  }

  *#acquire(request: Request, session: SessionHandle | null): Task<readonly Held[]> {
    const { random, style, history, timeline, checks } = this.#parts
    const called = history.acquireAll([request.lock, ...(request.others ?? [])])
    for (let left = random.whole(1, 5); left > 0; left--) {
      if (random.chance(style.twin)) start(this.#attempt(request))
      const { result, held } = yield* this.#attempt(request)
      if (held.length > 0) {
        called.granted(held.map(({ token }) => token))
        return held
      }
      if (result?.kind === 'refused') {
        if (result.code === 'session_ended' && session !== null) this.#parts.session.over(session, result)
        if ('lock' in result && this.#hopeful === 0) called.refused(result.lock)
        break
      }
      yield* sleep(timeline, random.exponential(100))
    }
    if (random.chance(style.walkAway)) return []
    const named = { lock: request.lock, session: request.session, requestId: request.requestId }
    const result = yield* this.#insist({ kind: 'cancelRequest', ...named })
    if (result?.kind === 'requestCancelled') checks.promises.cancelled(named)
    return []
  }

  *#attempt(request: Request): Task<{ result: Result | null; held: readonly Held[] }> {
    const { random, timeline, checks, name, style } = this.#parts
    const owner = `${name}.${++this.#attempts}`
    const sentAt = timeline.now
    this.#hopeful++
    const reply = yield* this.#caller.call({
      build: (submittedAt) => ({ owner, submittedAt, ...request }),
      waitMs: request.pollMs,
      patienceMs: random.chance(0.3) ? random.pick(style.patienceMs) : request.pollMs + 10_000,
    })
    if (isDefinitelyNotDone(reply) || (reply.kind === 'outcome' && reply.result.kind !== 'granted')) this.#hopeful--
    if (isDefinitelyNotDone(reply)) checks.answers.definitelyNotDone(owner, reply.code)
    if (reply.kind !== 'outcome') return { result: null, held: [] }
    const { result } = reply
    if (reply.atStop !== true || result.kind !== 'stillWaiting') checks.answers.answered(owner, result)
    if (result.kind !== 'granted') return { result, held: [] }
    const { others = [] } = result
    assert(
      String(others.map(({ lock }) => lock)) === String(request.others),
      () => `H56: attempt ${owner} got only some of its locks`,
    )
    const held = [result, ...others].map(({ lock, token, session, validForMs }) => ({
      lock,
      token,
      until: this.#parts.assured({ token, session, sentAt, validForMs }),
    }))
    return { result, held }
  }

  #believe({ lock, token, until }: Held, session: SessionHandle | null): void {
    const { shared, checks, name: client, clockRate, history } = this.#parts
    shared.grants++
    shared.tokens.set(lock, token)
    const promisedUntil = session === null ? () => until : countOn(session, token, until)
    history.endsBy(lock, token, () => Math.min(promisedUntil(), session?.overAt ?? Infinity))
    const countsUntil = (): number => (shared.broken.has(token) || session?.isOver === true ? 0 : promisedUntil())
    if (clockRate !== null) checks.beliefs.begin({ client, lock, token, share: exclusive, until: countsUntil })
  }

  *#release(held: readonly Held[], session: SessionHandle | null): Task {
    const { checks, history, name: client } = this.#parts
    const grants = held.map(({ lock, token }) => ({ lock, token }))
    const calls = grants.map(({ lock, token }) => ({ token, called: history.release(lock, token) }))
    for (const grant of grants) checks.beliefs.end({ client, ...grant })
    const result = yield* this.#insist({ kind: 'releaseAll', grants, session: session?.id ?? null })
    if (result?.kind !== 'releasedAll') return
    for (const { token } of result.released) checks.promises.released(token)
    for (const { token, called } of calls) {
      // The linearizability history records a broken lock as released.
      const isStale = result.stale.some((each) => each.token === token && each.endedBy !== 'broken')
      called.answered({ kind: 'release', token, said: isStale ? 'stale' : 'released' })
    }
  }

  /** Sends a command up to four times. Returns its result, or null if no attempt got one. */
  *#insist(command: Command): Task<Result | null> {
    const { random, style } = this.#parts
    for (let attempt = 0; attempt < 4; attempt++) {
      const reply = yield* this.#caller.call({
        build: () => command,
        waitMs: 0,
        patienceMs: random.pick(style.patienceMs),
      })
      if (reply.kind === 'outcome') return reply.result
    }
    return null
  }
}
