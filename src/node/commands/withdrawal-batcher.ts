// Withdraws acquire attempts whose grant can no longer be delivered to the client (DESIGN 5), in one batch per turn. A
// failed withdrawal is retried as a new command until it succeeds. Otherwise a lock could stay granted to a client that
// does not know it holds it.
import type { WithdrawnAttempt } from '../../lockfsm/state/command.ts'
import type { Submitter } from './submission.ts'

/** The most attempts per command, which keeps it within the cost limit of an entry (lockfsm/rules/work-budget.ts). */
const attemptsMax = 250

export class WithdrawalBatcher {
  readonly #commands: Submitter
  readonly #withdrawn: (attempt: WithdrawnAttempt) => void
  #pending: WithdrawnAttempt[] = []

  /** `withdrawn` is called when an attempt was removed from its request and will get no outcome. */
  constructor(commands: Submitter, withdrawn: (attempt: WithdrawnAttempt) => void) {
    this.#commands = commands
    this.#withdrawn = withdrawn
  }

  /** Whether all added attempts have been submitted. */
  get isEmpty(): boolean {
    return this.#pending.length === 0
  }

  add(attempt: WithdrawnAttempt): void {
    this.#pending.push(attempt)
  }

  /** Submits the pending attempts. Call only while commands can be sent. */
  flush(): void {
    while (this.#pending.length > 0) {
      const attempts = this.#pending.splice(0, attemptsMax)
      this.#commands.submit({
        command: { kind: 'withdraw', attempts },
        settled: ({ kind }) => {
          if (kind === 'outcome') attempts.forEach(this.#withdrawn)
          else this.#pending.push(...attempts)
        },
      })
    }
  }
}
