// Checks the attempts at job runs against the log, independently of the run records. An unconfirmed grant or an
// interruption must not use an attempt, any other failure must, and no attempt may start during its run's backoff.
import { assert } from '../../../../src/base/assert.ts'
import type { ReleaseFailed } from '../../../../src/lockfsm/state/command.ts'
import type { RunOptions } from '../../../../src/lockfsm/state/lock-options.ts'
import type { AppliedEntry } from './lifetimes.ts'

interface NextAttempt {
  readonly attempt: number
  readonly notBefore: number
}

export class RunAttemptChecks {
  /** The next attempt at each run, if the log determines it. */
  readonly #next = new Map<string, NextAttempt>()
  readonly #interruptions = new Map<string, number>()
  /** The grants that were requested with a confirmation, and whether they have it. */
  readonly #isConfirmed = new Map<number, boolean>()
  #evictions = 0

  applied({ state, time, commands, outcomes }: AppliedEntry): void {
    const failures = new Map<number, ReleaseFailed>()
    const confirmed = new Set(outcomes.flatMap(({ result }) => (result.kind === 'runConfirmed' ? [result.token] : [])))
    for (const { command } of commands) if (command.kind === 'releaseFailed') failures.set(command.token, command)
    // A deleted record resets its run, at a point within the entry that the events do not show.
    const evictions = state.jobs.evicted.routine + state.jobs.evicted.premature
    const hasEvicted = evictions !== this.#evictions
    const forgotten = commands.flatMap(({ command }) => (command.kind === 'forgetRuns' ? [command.lock] : []))
    const mayReset = hasEvicted || forgotten.length > 0
    this.#evictions = evictions
    for (const { type, lock, token, options, endedBy } of state.events) {
      const { once } = options
      if (once === null || token === null) continue
      const run = `${once.run} of ${lock}`
      if (type === 'granted' && once.mustConfirm) this.#isConfirmed.set(token, false)
      if (confirmed.has(token) && this.#isConfirmed.has(token)) this.#isConfirmed.set(token, true)
      if (type === 'granted' && !mayReset) this.#checkGrant(run, once, time)
      if (type === 'granted') this.#next.set(run, { attempt: once.attempt, notBefore: 0 })
      if (endedBy === null) continue
      const failure = endedBy === 'released' ? failures.get(token) : undefined
      const isConfirmed = endedBy === 'released' ? undefined : this.#isConfirmed.get(token)
      this.#isConfirmed.delete(token)
      // An unconfirmed grant leaves the run as it was, or as a reset during the grant has left it.
      if (isConfirmed === false) continue
      this.#next.delete(run)
      if (failure?.isInterrupted === true) this.#interrupted(run, once)
      else if (failure !== undefined || isConfirmed === true)
        this.#next.set(run, { attempt: once.attempt + 1, notBefore: time + once.retryMs * 2 ** (once.attempt - 1) })
    }
    for (const token of confirmed) if (this.#isConfirmed.has(token)) this.#isConfirmed.set(token, true)
    for (const run of mayReset ? this.#next.keys() : [])
      if (hasEvicted || forgotten.some((lock) => run.endsWith(` of ${lock}`))) this.#next.delete(run)
  }

  #interrupted(run: string, { attempt, maxAttempts }: RunOptions): void {
    const count = (this.#interruptions.get(run) ?? 0) + 1
    this.#interruptions.set(run, count)
    if (count <= 10) this.#next.set(run, { attempt: maxAttempts === 1 ? attempt + 1 : attempt, notBefore: 0 })
  }

  #checkGrant(run: string, { attempt }: RunOptions, time: number): void {
    const next = this.#next.get(run)
    if (next === undefined) return
    assert(attempt === next.attempt, () => `H53: run ${run} got attempt ${attempt} instead of ${next.attempt}`)
    assert(
      time >= next.notBefore,
      () => `H53: run ${run} was granted ${next.notBefore - time} ms before its backoff ended`,
    )
  }
}
