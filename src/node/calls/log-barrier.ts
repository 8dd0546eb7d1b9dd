// A read barrier that also waits for entries that are in the leader's log but not committed yet. An ordinary read may
// miss them, because their clients have no response. A Redis client that has timed out has none either, but it must not
// see a key as it was before its abandoned command, which then takes effect after all.
import type { CallRequest } from './calls.ts'
import type { CommandResult } from '../commands/submission.ts'
import type { ReadRequest } from './read-rounds.ts'

/**
 * Reads share one command for this long, so that polling clients do not fill the log. A read may miss the entries that
 * other nodes have appended meanwhile, but no client times out that soon.
 */
const unseenEntryMs = 25

export interface LogBarrierDeps {
  now(): number
  call(request: CallRequest): void
  read(request: ReadRequest): void
  /** Whether an ordinary read currently waits for more than the lock table, so that no command can replace it. */
  needsRead(): boolean
}

export class LogBarrier {
  readonly #deps: LogBarrierDeps
  /** The latest command, and the reads that wait for it. `waiting` is null once the command has been applied. */
  #latest: { readonly submittedAt: number; waiting: ReadRequest[] | null } | null = null

  constructor(deps: LogBarrierDeps) {
    this.#deps = deps
  }

  read(request: ReadRequest): void {
    const [latest, now] = [this.#latest, this.#deps.now()]
    if (latest === null || now - latest.submittedAt > unseenEntryMs) this.#submit(now, [request])
    else if (latest.waiting === null) this.#deps.read(request)
    else latest.waiting.push(request)
  }

  /** Call when this node submits a write. Later reads then wait for it. */
  invalidate(): void {
    this.#latest = null
  }

  /** The command withdraws nothing. It enters the log behind every earlier entry, in every cluster version. */
  #submit(submittedAt: number, waiting: ReadRequest[]): void {
    this.#latest = { submittedAt, waiting }
    const barrier = this.#latest
    const respond = ({ kind }: CommandResult): boolean => {
      barrier.waiting = null
      if (kind !== 'outcome' && this.#latest === barrier) this.#latest = null
      for (const request of waiting) {
        if (kind !== 'outcome') request.noLeader()
        // The command was submitted after the first read began, so its entry follows every earlier commit.
        else if (request === waiting[0] && !this.#deps.needsRead()) request.ready()
        else this.#deps.read(request)
      }
      return true
    }
    this.#deps.call({ command: { kind: 'withdraw', attempts: [] }, waitMs: 0, respond })
  }
}
