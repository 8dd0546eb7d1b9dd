// Batches the session renewals of this node's clients (DESIGN 4). The first is sent immediately, and those arriving in
// the next 50 ms share one command. Each renewal gets its result from the command that carried it, which was therefore
// sent after the renewal arrived (H1).
import type { Actor, SessionRenewal } from '../../lockfsm/state/command.ts'
import type { CommandResult, Submission, CommandHandle, Submitter } from './submission.ts'

const gatherMs = 50
/** The most renewals in one command, unless a single call has more. */
const renewalsMax = 1000

interface PendingRenewal extends CommandHandle {
  readonly submission: Submission
  readonly renewals: readonly SessionRenewal[]
  number: number | null
}

export class RenewalBatcher implements Submitter {
  readonly #commands: Submitter
  /** In order of arrival. */
  #pending = new Set<PendingRenewal>()
  #nextAt = -Infinity

  constructor(commands: Submitter) {
    this.#commands = commands
  }

  submit(submission: Submission): CommandHandle {
    const { command } = submission
    const pending: PendingRenewal = {
      submission,
      renewals: command.kind === 'renewSessions' ? command.renewals : [],
      number: null,
      tryCancel: () => this.#pending.delete(pending),
      // A late renewal is harmless, so there is nothing to abandon.
      abandon: () => {},
    }
    this.#pending.add(pending)
    return pending
  }

  /** Whether renewals are waiting for `flush`. A new renewal would join their batch. */
  get isGathering(): boolean {
    return this.#pending.size > 0
  }

  /** When `flush` will have something to do; Infinity if there are no renewals. */
  get wakeAt(): number {
    return this.#pending.size === 0 ? Infinity : this.#nextAt
  }

  /** Submits the pending renewals if they are due. Call only while commands can be sent. */
  flush(now: number): void {
    if (now < this.wakeAt || this.#pending.size === 0) return
    this.#nextAt = now + gatherMs
    // A command has one actor, so group by actor. Calls from the same actor share one Actor object.
    const byActor = Map.groupBy(this.#pending, ({ submission }) => submission.command.by)
    // Replace the Set instead of clearing it: its old backing tables would keep these calls alive (base/transient.ts).
    this.#pending = new Set()
    for (const [by, pending] of byActor) this.#packAll(pending, by)
  }

  #packAll(pending: readonly PendingRenewal[], by: Actor | undefined): void {
    for (let start = 0; start < pending.length;) {
      let end = start
      let size = 0
      while (end < pending.length && (end === start || size < renewalsMax)) size += pending[end++]?.renewals.length ?? 0
      this.#pack(pending.slice(start, end), by)
      start = end
    }
  }

  #pack(group: readonly PendingRenewal[], by: Actor | undefined): void {
    const renewals = group.flatMap((pending) => pending.renewals)
    this.#commands.submit({
      command: { kind: 'renewSessions', renewals, ...(by === undefined ? {} : { by }) },
      priority: 'renewal',
      settled: (result) => distribute(group, result),
    })
  }
}

/** Gives each submission its slice of the batched command's result. */
function distribute(group: readonly PendingRenewal[], whole: CommandResult): void {
  let start = 0
  for (const { submission, renewals } of group) {
    const end = start + renewals.length
    if (whole.kind === 'outcome' && whole.result.kind === 'sessionsRenewed') {
      const result = { ...whole.result, renewals: whole.result.renewals.slice(start, end) }
      submission.settled({ ...whole, result })
    } else {
      submission.settled(whole)
    }
    start = end
  }
}
