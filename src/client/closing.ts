// Closes a client, in four steps:
//
// 1. Schedules start no new run, and leaders and partitions are told to stop.
// 2. Scheduled runs in progress finish. The rest of the client stays usable, because they may need it.
// 3. Pending calls are canceled, all other holders are told to stop, and the client waits for them (holder-wait.ts).
// 4. The client closes its sessions, repeats unconfirmed releases, and ends its thread and connections.
import type { Drain } from './jobs/drain.ts'
import { RunningSchedule } from './jobs/schedule.ts'
import type { ClientContext } from './locks/context.ts'
import { graceOf, HolderWait } from './locks/holder-wait.ts'
import type { Holders } from './locks/holder-wait.ts'
import { callingWork } from './locks/running-work.ts'
import type { RunningWork } from './locks/running-work.ts'
import { closed } from './shared/errors.ts'
import type { CloseResult } from './shared/types.ts'

export class Closing {
  readonly #context: ClientContext
  readonly #wait: HolderWait
  readonly #signaled: Promise<Holders>
  readonly #closed: Promise<CloseResult>
  #drains: readonly Drain[] = []
  #begin: ((signaled: Promise<Holders>) => void) | null = null

  /** `timeoutMs` is the limit of the first call, whose `join` begins to close the client. */
  constructor(context: ClientContext, timeoutMs: number | undefined) {
    this.#context = context
    this.#wait = new HolderWait(context.environment)
    this.#signaled = new Promise((resolve) => (this.#begin = resolve))
    this.#closed = this.#signaled.then((holders) => this.#finish(holders, timeoutMs))
  }

  /** Waits on behalf of one call of `close`. Its `timeoutMs` limits steps 2 and 3, one after the other. */
  async join(timeoutMs: number | undefined): Promise<CloseResult> {
    const callers = this.#callers()
    // Abort listeners run synchronously, and may call `close` again.
    const begin = this.#begin
    this.#begin = null
    begin?.(this.#signalHolders(timeoutMs))
    if (timeoutMs !== undefined) for (const drain of this.#drainsOfOthers()) drain.limitByClose(timeoutMs)
    const ended = this.#signaled.then(() => this.#wait.limit(this.#closed, { timeoutMs }, callers))
    if (callers.length === 0) return ended
    // Work cannot wait for itself, nor for other work, which may be waiting for it in turn.
    if (this.#drains.length === 0) await this.#signaled
    return { unconfirmed: [] }
  }

  /** The work of this client from which `close` is being called. */
  #callers(): readonly RunningWork[] {
    const callers = callingWork()
    return [...this.#context.runningWork].filter((work) => callers.includes(work))
  }

  #drainsOfOthers(): readonly Drain[] {
    const callers = callingWork()
    return this.#drains.filter(({ work }) => !callers.includes(work))
  }

  async #signalHolders(timeoutMs: number | undefined): Promise<Holders> {
    const { closing, scope, resources, ownLocks, runningWork, environment } = this.#context
    const isTeardown = environment.isTearingDown?.() === true
    closing.stop()
    if (!isTeardown) this.#drains = RunningSchedule.drainsOf(this.#context)
    for (const drain of this.#drainsOfOthers()) drain.announce(timeoutMs)
    if (this.#drains.length > 0) await this.#wait.awaitDrains(this.#drains)
    scope.end(() => closed('the client'))
    await scope.idle()
    const reason = closed('the client')
    resources.interruptAll(reason)
    for (const lock of ownLocks.all()) lock.interrupt(reason)
    const work = [...runningWork]
    if (isTeardown) return { work, locks: [] }
    const underWork = new Set(work.flatMap(({ locks }) => locks))
    return { work, locks: ownLocks.all().filter((lock) => !underWork.has(lock) && lock.remainingMs() > 0) }
  }

  async #finish(holders: Holders, timeoutMs: number | undefined): Promise<CloseResult> {
    const { resources, leases, environment, options } = this.#context
    await this.#wait.awaitHolders(holders, graceOf(timeoutMs, options))
    const unconfirmed = await resources.endAll({ timeoutMs: timeoutMs ?? options.timeoutMs })
    await leases.close()
    environment.close()
    return { unconfirmed }
  }
}
