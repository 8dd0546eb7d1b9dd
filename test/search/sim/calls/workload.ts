// The workload of a client program: it holds locks through the methods that its seed has chosen, singly and concurrently, and
// revokes and watches locks.
import { Holder } from './holder.ts'
import type { CallCounts, HolderDeps } from './holder.ts'
import { clientCallers } from './methods.ts'
import type { ClientMethod } from './methods.ts'
import { watchLocks } from './watches.ts'
import type { EventLog } from './watches.ts'

export interface WorkloadDeps extends HolderDeps {
  readonly methods: readonly ClientMethod[]
  readonly isOver: () => boolean
}

export class Workload {
  readonly counts: CallCounts = { calls: 0, waiting: 0 }
  readonly #deps: WorkloadDeps
  readonly #holder: Holder

  constructor(deps: WorkloadDeps) {
    this.#deps = deps
    this.#holder = new Holder(deps, this.counts)
  }

  /** Runs until the simulation ends the workload. */
  async run(): Promise<void> {
    const { random, isOver } = this.#deps
    while (!isOver()) {
      await this.#holder.sleep(random.exponential(100))
      await this.#holder.all(this.#startCalls())
    }
  }

  /** Like `run`, for a task that only watches. */
  async watch(log: EventLog): Promise<void> {
    const { program, isOver } = this.#deps
    while (!isOver()) await watchLocks(program.client, this.#holder, log)
  }

  #startCalls(): readonly Promise<unknown>[] {
    const { random, locks, methods, program } = this.#deps
    if (random.chance(0.04) && program.mayRevoke) return [program.client.revoke(random.pick(locks))]
    const call = (method: ClientMethod) => clientCallers[method](program.client, this.#holder.through(method))
    // Concurrent requests share one write, and their responses may, too.
    const count = random.chance(0.15) ? random.whole(2, 6) : 1
    return Array.from({ length: count }, () => call(random.pick(methods)))
  }
}
