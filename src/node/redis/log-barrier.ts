// A read barrier that also waits for entries that are in the leader's log but not committed yet. An ordinary read may
// miss them, because their clients have no response. A Redis client that has timed out has none either, but it must not
// see a key as it was before its abandoned command, which then takes effect after all.
//
// The barrier is an ordinary command of the reader's identity. It therefore stays behind that identity's writes that wait
// for room at this node, but not behind the burst of another identity (L5).
import type { NotExecutedCode } from '../../codec/frame.ts'
import type { CallRequest } from '../calls/calls.ts'
import type { ActorIdentity, CommandResult } from '../commands/submission.ts'
import type { ReadRequest } from '../calls/read-rounds.ts'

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

export interface BarrierRequest extends ReadRequest {
  /** Called instead of `ready` if the barrier's command was not executed. */
  rejected(code: NotExecutedCode): void
}

interface BarrierCommand {
  readonly submittedAt: number
  /** The reads that wait for the command. Null once it has been applied. */
  waiting: BarrierRequest[] | null
}

export class LogBarrier {
  readonly #deps: LogBarrierDeps
  /** The latest command of each identity. */
  #latest = new Map<ActorIdentity, BarrierCommand>()

  constructor(deps: LogBarrierDeps) {
    this.#deps = deps
  }

  read(request: BarrierRequest, identity: ActorIdentity): void {
    const latest = this.#latest.get(identity)
    const now = this.#deps.now()
    if (latest === undefined || now - latest.submittedAt > unseenEntryMs) this.#submit(identity, now, [request])
    else if (latest.waiting === null) this.#deps.read(request)
    else latest.waiting.push(request)
  }

  /** Call when this node submits a write. Later reads then wait for it. */
  invalidate(): void {
    if (this.#latest.size > 0) this.#latest = new Map()
  }

  /** The command withdraws nothing. It enters the log behind every earlier entry, in every cluster version. */
  #submit(identity: ActorIdentity, submittedAt: number, waiting: BarrierRequest[]): void {
    const barrier: BarrierCommand = { submittedAt, waiting }
    this.#latest.set(identity, barrier)
    const respond = (result: CommandResult): boolean => {
      barrier.waiting = null
      if (result.kind !== 'outcome' && this.#latest.get(identity) === barrier) this.#latest.delete(identity)
      for (const request of waiting) {
        if (result.kind === 'notDone') request.rejected(result.code)
        else if (result.kind === 'unknown') request.noLeader()
        // The command was submitted after the first read began, so its entry follows every earlier commit.
        else if (request === waiting[0] && !this.#deps.needsRead()) request.ready()
        else this.#deps.read(request)
      }
      return true
    }
    this.#deps.call({ command: { kind: 'withdraw', attempts: [] }, onBehalfOf: identity, waitMs: 0, respond })
  }
}
