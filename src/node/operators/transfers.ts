// Calls that ask for another leader. They are settled as soon as this node hears of a new leader, whatever caused the
// change. Only the waiting happens here; the core transfers the leadership.
import type { NodeId } from '../../base/ids.ts'

/** How long a call waits for a leader to ask, and for the other one to take over. */
export const transferWaitMs = 3000

interface Waiting {
  readonly call: TransferCall
  /** The leader that was asked; null while there is none to ask. */
  asked: NodeId | null
  readonly until: number
}

export interface TransferCall {
  /** Null lets the leader choose. */
  readonly to: NodeId | null
  done(result: 'done' | 'noLeader' | 'unknownMember' | 'timedOut'): void
}

export class Transfers {
  #waiting: Waiting[] = []

  /** `asked`: the leader that was asked; null if none is known. `leaderChanged` then returns the request. */
  add(call: TransferCall, asked: NodeId | null, until: number): void {
    this.#waiting.push({ call, asked, until })
  }

  /** To be called when a new leader is known. Returns the requests that must be sent to it. */
  leaderChanged(leader: NodeId): readonly (NodeId | null)[] {
    this.#settle(
      'done',
      ({ call: { to }, asked }) => to === leader || (to === null && asked !== null && asked !== leader),
    )
    const untold = this.#waiting.filter(({ asked }) => asked === null)
    for (const waiting of untold) waiting.asked = leader
    return untold.map(({ call: { to } }) => to)
  }

  /** To be called when this node leads and cannot hand over now. */
  refused(): void {
    this.#settle('timedOut', () => true)
  }

  expire(now: number): void {
    this.#settle('timedOut', ({ until, asked }) => now >= until && asked !== null)
    this.#settle('noLeader', ({ until }) => now >= until)
  }

  /** To be called when the node stops. */
  stop(): void {
    this.#settle('timedOut', () => true)
  }

  #settle(result: 'done' | 'timedOut' | 'noLeader', isSettled: (waiting: Waiting) => boolean): void {
    if (this.#waiting.length === 0) return
    const settled = this.#waiting.filter(isSettled)
    this.#waiting = this.#waiting.filter((waiting) => !settled.includes(waiting))
    for (const { call } of settled) call.done(result)
  }
}
