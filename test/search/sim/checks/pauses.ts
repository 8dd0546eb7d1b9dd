// Checks that no lock is granted while it is paused. It follows the commands in the log, not the lock table's index.
import { assert } from '../../../../src/base/assert.ts'
import type { AppliedEntry } from './lifetimes.ts'

interface ExpectedPause {
  readonly name: string
  readonly isPrefix: boolean
  /** In cluster time. */
  readonly end: number
}

export class PauseChecks {
  readonly #pauses = new Map<string, ExpectedPause>()

  applied({ state, time, commands, outcomes }: AppliedEntry): void {
    const begun = new Map<string, ExpectedPause>()
    for (const { commandId, command } of commands) {
      if (command.kind !== 'pause' && command.kind !== 'resume') continue
      const { node, epoch, number } = commandId
      const outcome = outcomes.find(({ to }) => to.node === node && to.epoch === epoch && to.number === number)
      if (outcome === undefined || outcome.result.kind === 'rejected') continue
      const { name, isPrefix } = command
      const scope = `${isPrefix ? 'prefix' : 'lock'} ${name}`
      if (command.kind === 'resume') {
        for (const pauses of [begun, this.#pauses]) pauses.delete(scope)
        continue
      }
      const earliestEnd = command.mayShorten === true ? 0 : ((begun.get(scope) ?? this.#pauses.get(scope))?.end ?? 0)
      begun.set(scope, { name, isPrefix, end: Math.max(earliestEnd, time + (command.durationMs ?? Infinity)) })
    }
    // The events do not tell whether a grant came before or after a pause in the same entry.
    for (const [scope, { name, isPrefix, end }] of this.#pauses) {
      if (end <= time) this.#pauses.delete(scope)
      else
        for (const { type, lock } of state.events) {
          const isPaused = isPrefix ? lock.startsWith(name) : lock === name
          assert(type !== 'granted' || !isPaused, () => `pauses: ${lock} was granted while the ${scope} was paused`)
        }
    }
    for (const [scope, pause] of begun) this.#pauses.set(scope, pause)
  }
}
