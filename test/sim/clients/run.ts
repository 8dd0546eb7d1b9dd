// Extends a simulated acquire (job.ts) with a job run: it picks the run, decides how the attempt ends, and records the
// responses in the run's history. All clients use the same run name within one period, as cron jobs do.
import type { LockName, Token } from '../../../src/base/ids.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import type { Once } from '../../../src/lockfsm/state/terms.ts'
import type { NamedRun, OpenCall } from '../../linearizability/run-recorder.ts'
import type { Task } from '../engine/task.ts'
import type { Caller, ClientParts } from './call.ts'

const periodMs = 8_000
/** After this time a request's tombstone may have expired, so a retry may start a new attempt of the run. */
const rememberedMs = 60_000

export class AskedRun {
  readonly once: Once
  readonly releaseKind: 'release' | 'releaseFailed'
  readonly #parts: ClientParts
  readonly #named: NamedRun
  readonly #askedAt: number
  readonly #attempt: OpenCall
  #finish: OpenCall | null = null

  constructor(parts: ClientParts, lock: LockName) {
    this.#parts = parts
    this.#named = runOfNow(parts, lock)
    this.#askedAt = parts.timeline.now
    this.#attempt = this.#mayAttempt()
    this.once = { run: this.#named.run, maxAttempts: this.#named.maxAttempts, attempt: 0, at: 1 }
    this.releaseKind = parts.random.chance(0.5) ? 'release' : 'releaseFailed'
  }

  /**
   * Records the result of one call. `liveAttempts` counts the request's calls that may have obtained a grant, or still
   * may.
   */
  heard(result: Result | null, hopeful: number): void {
    const { timeline, history } = this.#parts
    if (timeline.now - this.#askedAt > rememberedMs) this.#mayAttempt()
    if (result?.kind === 'granted')
      this.#attempt.answered({ kind: 'attempt', token: result.token, number: result.attempt ?? 0 })
    if (result?.kind !== 'refused') return
    if (hopeful === 0) this.#attempt.hadNoEffect()
    if (!('run' in result)) return
    const { code, run } = result
    history.runs.call(this.#named, { kind: 'refused', code, token: run.token }, this.#askedAt).answered()
  }

  /** Records the end of the attempt. All releases of its token count as one operation. */
  finish(token: Token): OpenCall {
    const outcome = this.releaseKind === 'release' ? 'done' : 'failed'
    this.#finish ??= this.#parts.history.runs.call(this.#named, { kind: 'finish', token, outcome })
    return this.#finish
  }

  #mayAttempt(): OpenCall {
    return this.#parts.history.runs.call(this.#named, { kind: 'attempt', token: null, number: null }, this.#askedAt)
  }
}

/** Forgets a run, as an operator does to let it execute again. */
export function* forgetRun(parts: ClientParts, caller: Caller): Task {
  const { random, locks, history, style } = parts
  const lock = random.pick(locks)
  const named = runOfNow(parts, lock)
  const called = history.runs.call(named, { kind: 'forget' })
  const reply = yield* caller.call({
    build: () => ({ kind: 'forgetRuns', lock, run: named.run }),
    waitMs: 0,
    patienceMs: random.pick(style.patienceMs),
  })
  if (reply.kind === 'outcome') called.answered()
  else if (reply.kind === 'notDone') called.hadNoEffect()
}

function runOfNow({ timeline }: ClientParts, lock: LockName): NamedRun {
  const period = Math.floor(timeline.now / periodMs)
  return { lock, run: `period-${period}`, maxAttempts: 3 - (period % 3) }
}
