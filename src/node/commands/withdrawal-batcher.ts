// Withdraws acquire attempts whose grant can no longer be delivered to the client (DESIGN 5), in one batch per turn. A
// failed withdrawal is retried as a new command until it succeeds. Otherwise a lock could stay granted to a client that
// does not know it holds it.
import type { WithdrawnAttempt } from '../../lockfsm/state/command.ts'
import type { ActorIdentity, Submitter } from './submission.ts'

/** The most attempts per command, which keeps it within the cost limit of an entry (lockfsm/rules/work-budget.ts). */
const attemptsMax = 250

export class WithdrawalBatcher {
  readonly #commands: Submitter
  readonly #withdrawn: (attempt: WithdrawnAttempt) => void
  /** Each identity has its own batches, so that its locks are not held up by another's burst. */
  #pending = new Map<ActorIdentity, WithdrawnAttempt[]>()

  /** `withdrawn` is called when an attempt was removed from its request and will get no outcome. */
  constructor(commands: Submitter, withdrawn: (attempt: WithdrawnAttempt) => void) {
    this.#commands = commands
    this.#withdrawn = withdrawn
  }

  /** Whether all added attempts have been submitted. */
  get isEmpty(): boolean {
    return this.#pending.size === 0
  }

  add(attempt: WithdrawnAttempt, identity?: ActorIdentity): void {
    this.#pending.getOrInsert(identity, []).push(attempt)
  }

  /** Submits the pending attempts. Call only while commands can be sent. */
  flush(): void {
    if (this.isEmpty) return
    const pending = this.#pending
    this.#pending = new Map()
    for (const [identity, attempts] of pending) {
      while (attempts.length > 0) this.#submit(attempts.splice(0, attemptsMax), identity)
    }
  }

  #submit(attempts: readonly WithdrawnAttempt[], identity: ActorIdentity): void {
    this.#commands.submit({
      command: { kind: 'withdraw', attempts },
      onBehalfOf: identity,
      settled: ({ kind }) => {
        if (kind === 'outcome') attempts.forEach(this.#withdrawn)
        else for (const attempt of attempts) this.add(attempt, identity)
      },
    })
  }
}
