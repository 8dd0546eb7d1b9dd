// Extends a simulated acquire (job.ts) with a job run: it picks the run, decides how the attempt ends, and records the
// responses in the run's history. All clients use the same run name within one period, as cron jobs do.
import { defaultRunPolicy } from '../../../src/lockfsm/state/lock-options.ts'
import { asLockName } from '../../../src/base/ids.ts'
import type { LockName, Token } from '../../../src/base/ids.ts'
import type { Release, ReleaseFailed } from '../../../src/lockfsm/state/command.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import type { RunOptions } from '../../../src/lockfsm/state/lock-options.ts'
import type { RunId, PendingCall } from '../../linearizability/run-recorder.ts'
import type { Task } from '../engine/task.ts'
import type { Caller, ClientDeps } from './caller.ts'

const periodMs = 8_000
/** After this time a request's tombstone may have expired, so a retry may start a new attempt of the run. */
const tombstoneMs = 60_000

export class RunRequest {
  readonly once: RunOptions
  readonly release: Pick<Release, 'kind'> | Pick<ReleaseFailed, 'kind' | 'cause' | 'isInterrupted'>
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
    const policy = isCurrent
      ? { retryMs: random.pick([0, 300, 1_500]), mustConfirm: true, keep: random.chance(0.1) }
      : defaultRunPolicy
    this.once = { run: this.#named.run, maxAttempts: this.#named.maxAttempts, attempt: 0, at: 1, ...policy }
    const failure = { cause: isCurrent ? 'it failed' : null, isInterrupted: isCurrent && random.chance(0.3) }
    this.release = isDone ? { kind: 'release' } : { kind: 'releaseFailed', ...failure }
    this.#attempt = this.#mayAttempt()
  }

  /** Confirms the grant if the request promised to, except that some clients never get that far. */
  *confirm(caller: Caller, token: Token): Task {
    const { random, style } = this.#deps
    if (!this.once.mustConfirm || random.chance(0.2)) return
    yield* caller.call({
      build: () => ({ kind: 'confirmRun', lock: asLockName(this.#named.lock), token }),
      waitMs: 0,
      timeoutMs: random.pick(style.timeoutMs),
    })
  }

  /**
   * Records the result of one call. `liveAttempts` counts the request's calls that may have obtained a grant, or still
   * may.
   */
  recordResult(result: Result | null, liveAttempts: number): void {
    const { timeline, history } = this.#deps
    if (timeline.now - this.#requestedAt > tombstoneMs) this.#mayAttempt()
    if (result?.kind === 'granted')
      this.#attempt.answered({
        kind: 'attempt',
        token: result.token,
        number: result.attempt ?? 0,
        mayNotCount: this.once.mustConfirm,
      })
    if (result?.kind !== 'refused') return
    if (liveAttempts === 0) this.#attempt.hadNoEffect()
    if (!('run' in result)) return
    const { code, run } = result
    history.runs.call(this.#named, { kind: 'refused', code, token: run.token }, this.#requestedAt).answered()
  }

  /** Records the end of the attempt. All releases of its token count as one operation. */
  finish(token: Token): PendingCall {
    const outcome = this.release.kind === 'release' ? 'done' : this.release.isInterrupted ? 'interrupted' : 'failed'
    this.#finish ??= this.#deps.history.runs.call(this.#named, { kind: 'finish', token, outcome })
    return this.#finish
  }

  #mayAttempt(): PendingCall {
    return this.#deps.history.runs.call(this.#named, { kind: 'attempt', token: null, number: null }, this.#requestedAt)
  }
}

/** Forgets a run, as an operator does to let it execute again. */
export function* forgetRun(deps: ClientDeps, caller: Caller): Task {
  const { random, locks, history, style } = deps
  const lock = random.pick(locks)
  const named = currentRun(deps, lock)
  const called = history.runs.call(named, { kind: 'forget' })
  const reply = yield* caller.call({
    build: () => ({ kind: 'forgetRuns', lock, run: named.run }),
    waitMs: 0,
    timeoutMs: random.pick(style.timeoutMs),
  })
  if (reply.kind === 'outcome') called.answered()
  else if (reply.kind === 'notDone') called.hadNoEffect()
}

function currentRun({ timeline }: ClientDeps, lock: LockName): RunId {
  const period = Math.floor(timeline.now / periodMs)
  return { lock, run: `period-${period}`, maxAttempts: 3 - (period % 3) }
}
