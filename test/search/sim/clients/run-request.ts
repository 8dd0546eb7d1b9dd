// Extends a simulated acquire (job.ts) with a job run: it picks the run, decides how the attempt ends, and records the
// responses in the run's history. All clients use the same run name within one period, as cron jobs do.
import { asToken } from '../../../../src/base/ids.ts'
import type { LockName, Token } from '../../../../src/base/ids.ts'
import type { RunId, PendingCall } from '../../linearizability/run-recorder.ts'
import type { Task } from '../engine/task.ts'
import { isDecided } from '../machines/api.ts'
import type { ApiResponse } from '../machines/api.ts'
import type { Caller, ClientDeps } from './caller.ts'

const periodMs = 8_000
/** After this time a request's tombstone may have expired, so a retry may start a new attempt of the run. */
const tombstoneMs = 60_000

export class RunRequest {
  /** The fields that the run adds to the bodies of the acquire and the release. */
  readonly acquireFields: { once: string; maxAttempts: number; retryMs?: number; confirm?: true; keep?: boolean }
  readonly releaseFields: { outcome: 'done' | 'failed' | 'interrupted'; cause?: string }
  readonly #deps: ClientDeps
  readonly #named: RunId
  readonly #requestedAt: number
  readonly #attempt: PendingCall
  #finish: PendingCall | null = null

  constructor(deps: ClientDeps, lock: LockName) {
    this.#deps = deps
    this.#named = currentRun(deps, lock)
    this.#requestedAt = deps.timeline.now
    const isDone = deps.random.chance(0.5)
    // The other requests behave like clients of an earlier release.
    const random = deps.random.fork('run policy')
    const isCurrent = random.chance(0.6)
    const policy = { retryMs: random.pick([0, 300, 1_500]), confirm: true, keep: random.chance(0.1) } as const
    this.acquireFields = { once: this.#named.run, maxAttempts: this.#named.maxAttempts, ...(isCurrent && policy) }
    const outcome = isDone ? 'done' : isCurrent && random.chance(0.3) ? 'interrupted' : 'failed'
    this.releaseFields = isCurrent && !isDone ? { outcome, cause: 'it failed' } : { outcome }
    this.#attempt = this.#mayAttempt()
  }

  /** Confirms the grant if the request promised to, except that some clients never get that far. */
  *confirm(caller: Caller, token: Token): Task {
    if (this.acquireFields.confirm !== true || this.#deps.random.chance(0.2)) return
    yield* caller.call({ operation: 'confirmRun', params: { lock: this.#named.lock }, body: { token } })
  }

  /**
   * Records the response to one call. `liveAttempts` counts the request's calls that may have obtained a grant, or still
   * may.
   */
  recordResponse(response: ApiResponse<'acquireLock'>, liveAttempts: number): void {
    const { timeline, history } = this.#deps
    if (timeline.now - this.#requestedAt > tombstoneMs) this.#mayAttempt()
    if (response.kind === 'ok') {
      const { token, attempt: number = 0 } = response.body
      this.#attempt.answered({ kind: 'attempt', token, number, mayNotCount: this.acquireFields.confirm === true })
    }
    if (response.kind !== 'rejected') return
    if (liveAttempts === 0) this.#attempt.hadNoEffect()
    const { code, run } = response.problem
    if (run?.token === undefined || (code !== 'already_done' && code !== 'attempts_exhausted')) return
    history.runs.call(this.#named, { kind: 'refused', code, token: asToken(run.token) }, this.#requestedAt).answered()
  }

  /** Records the end of the attempt. All releases of its token count as one operation. */
  finish(token: Token): PendingCall {
    const { outcome } = this.releaseFields
    this.#finish ??= this.#deps.history.runs.call(this.#named, { kind: 'finish', token, outcome })
    return this.#finish
  }

  #mayAttempt(): PendingCall {
    return this.#deps.history.runs.call(this.#named, { kind: 'attempt', token: null, number: null }, this.#requestedAt)
  }
}

/** Forgets a run, as an operator does to let it execute again. */
export function* forgetRun(deps: ClientDeps, caller: Caller): Task {
  const { random, locks, history, operator: identity } = deps
  const lock = random.pick(locks)
  const named = currentRun(deps, lock)
  const called = history.runs.call(named, { kind: 'forget' })
  const request = { operation: 'forgetRuns', params: { lock }, query: { run: named.run } } as const
  const response = yield* caller.call(request, { identity })
  if (isDecided(response)) called.answered()
  else if (response.kind === 'notDone') called.hadNoEffect()
}

function currentRun({ timeline }: ClientDeps, lock: LockName): RunId {
  const period = Math.floor(timeline.now / periodMs)
  return { lock, run: runName(period), maxAttempts: 3 - (period % 3) }
}

/** Three of four names are dated. Their order differs from that of the periods, as in a backfill. */
function runName(period: number): string {
  const place = period % 4
  if (place === 3) return `period-${period}`
  return new Date(Date.UTC(2026, 0, period - place + ((place + 2) % 3) + 1)).toISOString().slice(0, 10)
}
