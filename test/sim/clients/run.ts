// What is added to a request of job.ts when it is for a run: which run that is, how its attempt ends, and what its
// answers say of the history of the run. All who ask within the same seconds name the same run, as cron jobs do.
import type { LockName, Token } from '../../../src/base/ids.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import type { Once } from '../../../src/lockfsm/state/terms.ts'
import type { NamedRun, OpenCall } from '../../linearizability/run-recorder.ts'
import type { Task } from '../engine/task.ts'
import type { Caller } from './call.ts'
import type { ClientParts } from './clients.ts'

const periodMs = 8_000
/** After this time a request may be forgotten, so that a repeat of it makes an attempt of its own. */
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

  /** After every call. `hopeful`: how many calls for the request may have obtained a grant, or still may. */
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

  /** All releases of its token are one operation. */
  finish(token: Token): OpenCall {
    const outcome = this.releaseKind === 'release' ? 'done' : 'failed'
    this.#finish ??= this.#parts.history.runs.call(this.#named, { kind: 'finish', token, outcome })
    return this.#finish
  }

  #mayAttempt(): OpenCall {
    return this.#parts.history.runs.call(this.#named, { kind: 'attempt', token: null, number: null }, this.#askedAt)
  }
}

/** An operator lets a run be done again. */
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
