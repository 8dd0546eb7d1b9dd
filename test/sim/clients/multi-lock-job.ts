// A job that acquires two or three locks in one multi-lock request, and releases them together or one by one. It
// misbehaves like the other jobs (job.ts), and other clients may break one of its locks.
import { assert } from '../../../src/base/assert.ts'
import { asRequestId } from '../../../src/base/ids.ts'
import type { Acquire, Command } from '../../../src/lockfsm/state/command.ts'
import type { GrantResult, Result } from '../../../src/lockfsm/state/outcome.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { exclusive } from '../../linearizability/lock-model.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import { isDefinitelyNotDone } from '../machines/frontend.ts'
import { Caller } from './caller.ts'
import type { JobDeps } from './job.ts'
import { trackGrant } from './session.ts'
import type { SessionHandle } from './session.ts'

type Request = Omit<Acquire, 'owner' | 'submittedAt'>

interface HeldLock extends Pick<GrantResult, 'lock' | 'token'> {
  /** The virtual time until which the response guarantees the grant. */
  readonly until: number
}

export class MultiLockJob {
  readonly #deps: JobDeps
  readonly #caller: Caller
  #attempts = 0
  /** Attempts that may still be in flight or may have obtained the locks. */
  #liveAttempts = 0

  constructor(deps: JobDeps) {
    this.#deps = deps
    this.#caller = new Caller(deps)
  }

  *run(): Task {
    const { random, style, timeline, session: own } = this.#deps
    const session = random.chance(style.withSession) ? yield* own.get() : null
    const held = yield* this.#acquire(this.#request(session), session)
    if (held.length === 0) return
    for (const grant of held) this.#recordGrant(grant, session)
    yield* sleep(timeline, random.exponential(style.holdMs))
    // Sometimes the client dies while holding the locks.
    if (random.chance(0.05)) return session === null ? undefined : own.abandon()
    for (const together of random.chance(0.6) ? [held] : held.map((grant) => [grant]))
      yield* this.#release(together, session)
  }

  #request(session: SessionHandle | null): Request {
    const { random, style, locks, name } = this.#deps
    const lock = random.pick(locks)
    const rest = locks.filter((each) => each !== lock)
    const waitMs = random.pick(style.waitMs)
    return {
      kind: 'acquire',
      isMultiplexed: false,
      ...defaultLockOptions,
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

  *#acquire(request: Request, session: SessionHandle | null): Task<readonly HeldLock[]> {
    const { random, style, history, timeline, checks } = this.#deps
    const called = history.acquireAll([request.lock, ...(request.others ?? [])])
    for (let left = random.whole(1, 5); left > 0; left--) {
      if (random.chance(style.duplicateChance)) start(this.#attempt(request))
      const { result, held } = yield* this.#attempt(request)
      if (held.length > 0) {
        called.granted(held.map(({ token }) => token))
        return held
      }
      if (result?.kind === 'refused') {
        if (result.code === 'session_ended' && session !== null) this.#deps.session.markEnded(session, result)
        if ('lock' in result && this.#liveAttempts === 0) called.refused(result.lock)
        break
      }
      yield* sleep(timeline, random.exponential(100))
    }
    if (random.chance(style.abandonChance)) return []
    const named = { lock: request.lock, session: request.session, requestId: request.requestId }
    const result = yield* this.#sendWithRetries({ kind: 'cancelRequest', ...named })
    if (result?.kind === 'requestCancelled') checks.guarantees.cancelled(named)
    return []
  }

  *#attempt(request: Request): Task<{ result: Result | null; held: readonly HeldLock[] }> {
    const { random, timeline, checks, name, style } = this.#deps
    const owner = `${name}.${++this.#attempts}`
    const sentAt = timeline.now
    this.#liveAttempts++
    const reply = yield* this.#caller.call({
      build: (submittedAt) => ({ owner, submittedAt, ...request }),
      waitMs: request.pollMs,
      timeoutMs: random.chance(0.3) ? random.pick(style.timeoutMs) : request.pollMs + 10_000,
    })
    if (isDefinitelyNotDone(reply) || (reply.kind === 'outcome' && reply.result.kind !== 'granted'))
      this.#liveAttempts--
    if (isDefinitelyNotDone(reply)) checks.responses.definitelyNotDone(owner, reply.code)
    if (reply.kind !== 'outcome') return { result: null, held: [] }
    const { result } = reply
    if (reply.atStop !== true || result.kind !== 'stillWaiting') checks.responses.answered(owner, result)
    if (result.kind !== 'granted') return { result, held: [] }
    const { others = [] } = result
    assert(
      String(others.map(({ lock }) => lock)) === String(request.others),
      () => `H56: attempt ${owner} got only some of its locks`,
    )
    const held = [result, ...others].map(({ lock, token, session, validForMs }) => ({
      lock,
      token,
      until: this.#deps.trackGuarantee({ token, session, sentAt, validForMs }),
    }))
    return { result, held }
  }

  #recordGrant({ lock, token, until }: HeldLock, session: SessionHandle | null): void {
    const { shared, checks, name: client, clockRate, history } = this.#deps
    shared.grants++
    shared.tokens.set(lock, token)
    const promisedUntil = session === null ? () => until : trackGrant(session, token, until)
    history.endsBy(lock, token, () => Math.min(promisedUntil(), session?.endedAt ?? Infinity))
    const countsUntil = (): number => (shared.broken.has(token) || session?.hasEnded === true ? 0 : promisedUntil())
    if (clockRate !== null) checks.exclusion.begin({ client, lock, token, share: exclusive, until: countsUntil })
  }

  *#release(held: readonly HeldLock[], session: SessionHandle | null): Task {
    const { checks, history, name: client } = this.#deps
    const grants = held.map(({ lock, token }) => ({ lock, token }))
    const calls = grants.map(({ lock, token }) => ({ token, called: history.release(lock, token) }))
    for (const grant of grants) checks.exclusion.end({ client, ...grant })
    const result = yield* this.#sendWithRetries({ kind: 'releaseAll', grants, session: session?.id ?? null })
    if (result?.kind !== 'releasedAll') return
    for (const { token } of result.released) checks.guarantees.released(token)
    for (const { token, called } of calls) {
      // The linearizability history records a broken lock as released.
      const isStale = result.stale.some((each) => each.token === token && each.endedBy !== 'broken')
      called.answered({ kind: 'release', token, result: isStale ? 'stale' : 'released' })
    }
  }

  /** Sends a command up to four times. Returns its result, or null if no attempt got one. */
  *#sendWithRetries(command: Command): Task<Result | null> {
    const { random, style } = this.#deps
    for (let attempt = 0; attempt < 4; attempt++) {
      const reply = yield* this.#caller.call({
        build: () => command,
        waitMs: 0,
        timeoutMs: random.pick(style.timeoutMs),
      })
      if (reply.kind === 'outcome') return reply.result
    }
    return null
  }
}
