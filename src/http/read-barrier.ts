// A node's lock table can lag behind the log, so the node must conclude nothing from what the table lacks: a cluster
// version, or locks without an owner. A call that depends on such a fact is interrupted, waits for a read barrier
// (thesis §6.4), and starts again. Only calls that would be rejected, or that reach a cluster of an older version, pay
// for the barrier.
import type { Backend, ServedNode } from '../service/backend.ts'
import { NotReady, problemOfOwnError, whyNotReady } from './problem.ts'
import type { ProblemDetails } from './problem.ts'
import { beginRead } from './read.ts'
import type { Reply } from './reply.ts'

const interruption = new Error('this call needs a read barrier, and was not started by ReadBarrier.run')

export class ReadBarrier {
  readonly #node: ServedNode
  /** True while a call runs for the second time. Calls start synchronously, so there is at most one. */
  #isPassed = false

  constructor(node: ServedNode) {
    this.#node = node
  }

  /** Returns only if the lock table has everything that was committed before the current call arrived. */
  require(): void {
    if (this.#isPassed) return
    const node = this.#node
    throw node.replica?.readiness().ready === true ? interruption : new NotReady(whyNotReady({ node }))
  }

  /** Starts a call. `start` may run twice, so it must have no effect before it calls `require`. */
  run(backend: Backend, reply: Reply, start: () => void): void {
    try {
      start()
    } catch (error) {
      if (error !== interruption) throw error
      const meter = backend.metrics.meter('unread')
      beginRead(backend, reply, { meter, stale: false, view: () => this.#runAgain(start) })
    }
  }

  #runAgain(start: () => void): { readonly problem: ProblemDetails } | null {
    this.#isPassed = true
    try {
      start()
      return null
    } catch (error) {
      const problem = problemOfOwnError(error)
      if (problem === null) throw error
      return { problem }
    } finally {
      this.#isPassed = false
    }
  }
}
