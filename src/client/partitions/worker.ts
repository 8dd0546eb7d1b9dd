// Implements `partitions`. A worker joins its group with a session, and joins again with a new one whenever it loses
// its membership. It first waits for all work of the old session, so stuck work keeps the worker out of the group
// instead of blocking partitions that other workers could run.
import type { ClientContext } from '../locks/context.ts'
import { backOffCampaign } from '../locks/election.ts'
import { HeldSession } from '../locks/session.ts'
import { isHoldfastError } from '../shared/errors.ts'
import type { PartitionList, PartitionOptions, PartitionWork, PartitionWorker } from '../shared/partition-types.ts'
import { listenTo } from '../shared/stop-signal.ts'
import { groupOf } from './group.ts'
import type { Group } from './group.ts'
import { Membership } from './membership.ts'

export interface WorkerRequest {
  readonly name: string
  readonly list: PartitionList
  readonly work: PartitionWork
  readonly options: PartitionOptions
}

export class RunningWorker implements PartitionWorker {
  readonly name: string
  readonly #context: ClientContext
  readonly #request: WorkerRequest
  readonly #group: Group
  readonly #stopping = new AbortController()
  readonly #ended: Promise<void>
  #membership: Membership | null = null

  /** Throws `invalid_option` or `closed`. */
  constructor(context: ClientContext, request: WorkerRequest) {
    context.scope.throwIfEnded()
    this.name = request.name
    this.#context = context
    this.#request = request
    this.#group = groupOf(request.name, request.list)
    this.#ended = this.#run()
  }

  get partitions(): readonly (number | string)[] {
    return [...this.#group.partitions].filter(([lock]) => this.#membership?.holds(lock)).map(([, each]) => each)
  }

  stop(): Promise<void> {
    this.#stopping.abort()
    return this.#ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** For the testing kit: whether the group consists of exactly these workers, and each runs its share. */
  static areBalanced(workers: readonly RunningWorker[]): boolean {
    const sessions = new Set<unknown>(workers.map((worker) => worker.#membership?.session.id))
    return workers.every((worker) => {
      if (worker.#membership?.isSettled !== true) return false
      const { members } = worker.#membership.state
      return members.length === sessions.size && members.every(({ session }) => sessions.has(session))
    })
  }

  async #run(): Promise<void> {
    const { signal: caller } = this.#request.options
    const { signal } = this.#stopping
    const isStopped = (): boolean => signal.aborted || caller?.aborted === true || this.#context.scope.hasEnded
    const unsubscribe = caller === undefined ? () => {} : listenTo(caller, () => this.#stopping.abort())
    let lastCode: string | null = null
    for (let failures = 0; !isStopped(); failures++) {
      try {
        await this.#join()
      } catch (error) {
        if (isStopped()) break
        // A lost membership had been established. Any other error recurs with every retry, and is reported once.
        const code = isHoldfastError(error) ? error.code : null
        if (code === 'lock_lost') failures = 0
        if (code === 'lock_lost' || code === null || code !== lastCode) this.#report(error, null)
        lastCode = code
      }
      await backOffCampaign(this.#context, { failures, signal })
    }
    unsubscribe()
  }

  async #join(): Promise<void> {
    const context = this.#context
    const { work, options } = this.#request
    const { ttlMs, onLost, owner, maxHoldMs, lockDelayMs } = options
    const { signal } = this.#stopping
    const sessionOptions = { ttlMs, onLost, owner, maxHoldMs, lockDelayMs, signal }
    const session = await HeldSession.open(context, sessionOptions, (opened) => context.resources.add(opened))
    this.#membership = new Membership({ context, group: this.#group, work, options, report: this.#report }, session)
    try {
      await this.#membership.run(signal)
    } finally {
      this.#membership = null
      // A closing client closes the session itself. It also reports a session whose close was not confirmed.
      if (!context.scope.hasEnded) await session.close().catch(() => {})
    }
  }

  /** Passes an error to `onError`. An exception from that callback must not end the worker. */
  readonly #report = (error: unknown, partition: number | string | null): void => {
    const warn = (unheard: unknown): void => {
      const what = partition === null ? 'a worker' : `partition ${partition}`
      const why = unheard instanceof Error ? (unheard.stack ?? unheard.message) : String(unheard)
      process.emitWarning(`${what} of ${this.name} failed and will be restarted: ${why}`, 'HoldfastWarning')
    }
    const { onError = warn } = this.#request.options
    try {
      onError(error, partition)
    } catch (thrown) {
      warn(thrown)
    }
  }
}
