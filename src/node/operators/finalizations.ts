// Requests of operators to raise the cluster to the newest version that its members know, before the leader does so by
// itself. Any node accepts them, the leader proposes, and every node sees in the log that it is done.
import type { ClusterVersion, NodeId } from '../../base/ids.ts'
import type { MissingProgram } from '../membership/programs.ts'

/** After this time without an answer, the outcome is unknown. */
export const finalizeWaitMs = 5000

export type FinalizeResult =
  | { readonly kind: 'done'; readonly version: ClusterVersion }
  /** A member stands against it: nothing was done. */
  | ({ readonly kind: 'missing' } & MissingProgram)
  | { readonly kind: 'unknownMember'; readonly member: NodeId }
  | { readonly kind: 'noLeader' }
  | { readonly kind: 'unknown' }

export interface FinalizeCall {
  /** Members that are gone for good, and need not know the version. */
  readonly without: readonly NodeId[]
  done(result: FinalizeResult): void
}

interface Waiting {
  readonly call: FinalizeCall
  readonly version: ClusterVersion
  readonly until: number
}

export class Finalizations {
  #waiting: Waiting[] = []

  add(waiting: Waiting): void {
    this.#waiting.push(waiting)
  }

  /** To be called in every turn, with the version that this node has applied. */
  expire(now: number, version: ClusterVersion): void {
    this.#settle({ kind: 'done', version }, (waiting) => waiting.version <= version)
    this.#settle({ kind: 'unknown' }, ({ until }) => now >= until)
  }

  /** To be called when the node stops. */
  stop(): void {
    this.#settle({ kind: 'unknown' }, () => true)
  }

  #settle(result: FinalizeResult, isSettled: (waiting: Waiting) => boolean): void {
    if (this.#waiting.length === 0) return
    const settled = this.#waiting.filter(isSettled)
    this.#waiting = this.#waiting.filter((waiting) => !settled.includes(waiting))
    for (const { call } of settled) call.done(result)
  }
}
