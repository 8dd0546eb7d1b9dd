// A job that acquires two or three locks in one multi-lock request, and releases them together or one by one. It
// misbehaves like the other jobs (job.ts), and other clients may break one of its locks.
import { assert } from '../../../../src/base/assert.ts'
import { asLockName, asRequestId } from '../../../../src/base/ids.ts'
import type { LockName } from '../../../../src/base/ids.ts'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import { exclusive } from '../../linearizability/lock-model.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { ApiRequest, ApiResponse } from '../machines/api.ts'
import { Caller } from './caller.ts'
import { drawTimes, hasNoGrant } from './job.ts'
import type { JobDeps } from './job.ts'
import { trackGrant } from './session.ts'
import type { SessionHandle } from './session.ts'

interface Request {
  readonly locks: readonly LockName[]
  readonly pollMs: number
  readonly body: ApiRequest['body']
}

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
    const held = yield* this.#acquire(session)
    if (held.length === 0) return
    yield* sleep(timeline, random.exponential(style.holdMs))
    // Sometimes the client dies while holding the locks.
    if (random.chance(style.habits.die)) return session === null ? undefined : own.abandon()
    for (const together of random.chance(0.6) ? [held] : held.map((grant) => [grant]))
      yield* this.#release(together, session)
  }

  *#acquire(session: SessionHandle | null): Task<readonly HeldLock[]> {
    const { random, style, history, timeline, name } = this.#deps
    const lock = random.pick(this.#deps.locks)
    const rest = this.#deps.locks.filter((each) => each !== lock)
    const locks = [...new Set([lock, random.pick(rest), random.pick(rest)])]
    const requestId = asRequestId(`${name}-several-0000000000`)
    const { pollMs, times } = drawTimes(this.#deps, session)
    const request = { locks, pollMs, body: { session: session?.id, requestId, ...times } }
    const called = history.acquireAll(locks)
    for (let left = random.whole(1, 5); left > 0; left--) {
      if (random.chance(style.duplicateChance)) start(this.#attempt(request))
      const { response, held } = yield* this.#attempt(request)
      if (held.length > 0) {
        called.granted(held.map(({ token }) => token))
        for (const grant of held) this.#recordGrant(grant, session)
        if (random.chance(style.habits.changeTtl)) yield* this.#renewOne(random.pick(held))
        if (random.chance(style.duplicateChance + style.habits.lateRetry)) yield* this.#retryGranted(request, held)
        return held
      }
      if (response.kind === 'rejected') {
        const { problem } = response
        if (problem.code === 'session_ended' && session !== null) this.#deps.session.markEnded(session, problem)
        if (problem.lock !== undefined && this.#liveAttempts === 0) called.refused(asLockName(problem.lock))
        break
      }
      yield* sleep(timeline, random.exponential(100))
    }
    if (!random.chance(style.abandonChance))
      yield* this.#caller.cancel({ lock, session: session?.id ?? null, requestId })
    return []
  }

  /** The locks of a request are separate grants, so their deadlines can differ. */
  *#renewOne({ lock, token }: HeldLock): Task {
    const { random, style } = this.#deps
    yield* this.#caller.call({
      operation: 'renewLock',
      params: { lock },
      body: { token, ttlMs: random.whole(...style.ttlMs) },
    })
  }

  /** A retry that is delayed beyond its tombstones may get new grants, which the history must allow. */
  *#retryGranted(request: Request, [first]: readonly HeldLock[]): Task {
    const calls = request.locks.map((lock) => this.#deps.history.acquire(lock))
    const { response } = yield* this.#attempt(request)
    const isSameGrant = response.kind === 'ok' && response.body.locks[0]?.token === first?.token
    if (isSameGrant || response.kind === 'rejected') for (const called of calls) called.answered({ kind: 'noRun' })
  }

  *#attempt({
    locks,
    pollMs,
    body,
  }: Request): Task<{ response: ApiResponse<'acquireLocks'>; held: readonly HeldLock[] }> {
    const { random, timeline, name, style } = this.#deps
    const owner = `${name}.${++this.#attempts}`
    const sentAt = timeline.now
    this.#liveAttempts++
    const timeoutMs = random.chance(0.3) ? random.pick(style.timeoutMs) : pollMs + 10_000
    const request = { operation: 'acquireLocks', body: { locks, owner, ...body } } as const
    const response = yield* this.#caller.call(request, { timeoutMs })
    if (hasNoGrant(response)) this.#liveAttempts--
    if (response.kind !== 'ok') return { response, held: [] }
    const { locks: grants, validForMs } = response.body
    const isComplete = String(grants.map(({ lock }) => lock)) === String(locks)
    assert(isComplete, () => `H56: attempt ${owner} got only some of its locks`)
    const held = grants.map(({ lock, token, session }) => ({
      lock,
      token,
      until: this.#deps.trackGuarantee({ token, session, sentAt, validForMs }),
    }))
    return { response, held }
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
    const body = { locks: grants, session: session?.id }
    const response = yield* this.#caller.retry(4, { operation: 'releaseLocks', body })
    if (response.kind !== 'ok') return
    const result = response.body
    for (const { token } of result.released) checks.guarantees.released(token)
    for (const { token, called } of calls) {
      // The linearizability history records a broken lock as released.
      const isStale = result.stale.some((each) => each.token === token && each.endedBy !== 'broken')
      called.answered({ kind: 'release', token, result: isStale ? 'stale' : 'released' })
    }
  }
}
