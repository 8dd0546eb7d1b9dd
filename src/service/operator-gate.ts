// Keeps an abandoned command of an operator from taking effect later (DESIGN 5, "Abandoned commands of operators").
//
// Such a command names a lock, scope, job, member or identity, so a late one undoes whatever has happened since. A node
// cannot tell how long a request has waited in the network or in its socket, but it has two signs that the caller is gone.
import type { ProblemDetails } from '../api/problem.ts'
import { noLeaderAfterMs, unknownAfterMs } from '../base/timeouts.ts'
import type { Stalls } from '../node/host/stalls.ts'
import type { Responder } from './core/responder.ts'
import { waitedTooLong } from './core/time-slice.ts'
import type { EventLoop, TimeSlice } from './core/time-slice.ts'
import { backup, readIdentities, retireGroup } from './operations/index.ts'
import type { Operation } from './operations/operation.ts'

/** A running node can also take this long for a command, so a shorter stall is treated as slowness. */
const stallMs = unknownAfterMs
/** The requests that arrived during a stall can wait this long for a time slice. */
const backlogMs = noLeaderAfterMs

const mayBeAbandoned: ProblemDetails = {
  code: 'no_leader',
  detail: `nothing was done: this node has just recovered from a stall, and cannot tell how old the command is. Send it to another node, or again in ${backlogMs / 1000} s`,
}

export function isOperatorCommand(operation: Operation): boolean {
  const permission = operation.requires?.permission
  if (permission === 'administer') return operation !== backup && operation !== readIdentities
  return permission === 'operate' || operation === retireGroup
}

export class OperatorGate {
  readonly #loop: EventLoop
  readonly #slice: TimeSlice
  readonly #stalls: Stalls

  constructor(loop: EventLoop, slice: TimeSlice, stalls: Stalls) {
    this.#loop = loop
    this.#slice = slice
    this.#stalls = stalls
  }

  /** Calls `decided` with null if the command may start, or with its rejection. If the caller is gone, it is not called. */
  admit(responder: Pick<Responder, 'isOpen'>, decided: (rejection: ProblemDetails | null) => void): void {
    const loop = this.#loop
    const wasAfterStall = this.#isAfterStall()
    const decide = (isOverdue: boolean): void => {
      if (!responder.isOpen) return
      // A close can be lost, and a proxy may keep its connection after its own client has left.
      if (wasAfterStall || this.#isAfterStall()) decided(mayBeAbandoned)
      else decided(isOverdue ? waitedTooLong : null)
    }
    // The command has left its time slice, and a burst that started all at once would delay renewals (L5).
    const decideInSlice = (): void => (this.#slice.mayStart(false) ? decide(false) : this.#slice.waitToResume(decide))
    // A close that follows the request is read only in a later poll. This waits for two complete ones.
    loop.defer(() => loop.defer(() => loop.defer(decideInSlice)))
  }

  #isAfterStall(): boolean {
    return this.#stalls.msSinceResuming(stallMs) < backlogMs
  }
}
