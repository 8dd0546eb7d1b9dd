// Closes a client, in four steps:
//
// 1. Schedules start no new run, and leaders and partitions are told to stop.
// 2. Scheduled runs in progress finish. The rest of the client stays usable, because they may need it.
// 3. Pending calls are canceled, all other holders are told to stop, and the client waits for them (holder-wait.ts).
// 4. The client closes its sessions, repeats unconfirmed releases, and ends its thread and connections.
import type { Drain } from './recipes/jobs/drain.ts'
import { RunningSchedule } from './recipes/jobs/schedule.ts'
import type { ClientContext } from './leases/context.ts'
import { graceOf, HolderWait } from './leases/holder-wait.ts'
import type { Holders } from './leases/holder-wait.ts'
import { awaitFromInside } from './leases/inside-close.ts'
import { callingWork } from './leases/running-work.ts'
import type { RunningWork } from './leases/running-work.ts'
import { closed } from './types/errors.ts'
import type { CloseResult, Unconfirmed } from './types/locks.ts'

interface Progress {
  readonly wait: HolderWait
  /** Resolves when all holders have been told to stop. */
  readonly signaled: Promise<Holders>
}

export class Closing {
  readonly #context: ClientContext
  readonly #result = Promise.withResolvers<CloseResult>()
  #progress: Progress | null = null
  #drains: readonly Drain[] = []

  constructor(context: ClientContext) {
    this.#context = context
  }

  /** Resolves when step 4 has ended. */
  get closed(): Promise<CloseResult> {
    return this.#result.promise
  }

  /**
   * Waits on behalf of one call of `close`, and the first call begins to close the client. The call's `timeoutMs` limits
   * steps 2 and 3, one after the other.
   */
  async join(timeoutMs: number | undefined): Promise<CloseResult> {
    const callers = this.#callers()
    const { wait, signaled } = this.#progress ?? this.#begin(timeoutMs)
    const drains = this.#drainsOfOthers()
    if (timeoutMs !== undefined) for (const drain of drains) drain.limitByClose(timeoutMs)
    const closed = signaled.then(() => wait.limit(this.closed, { timeoutMs }, callers))
    if (callers.length === 0) return closed
    wait.silence()
    return awaitFromInside(this.#context.environment, {
      subject: 'the client',
      callers,
      closed,
      timeoutMs,
      drained: Promise.all(drains.map(({ ended }) => ended)),
      listHeld: () => this.#listHeld(),
    })
  }

  #begin(timeoutMs: number | undefined): Progress {
    const wait = new HolderWait(this.#context.environment)
    const { promise: signaled, resolve } = Promise.withResolvers<Holders>()
    this.#result.resolve(signaled.then((holders) => this.#finish(wait, holders, timeoutMs)))
    // Record the progress first, because abort listeners run synchronously, and may call `close` again.
    this.#progress = { wait, signaled }
    resolve(this.#signalHolders(wait, timeoutMs))
    return this.#progress
  }

  #listHeld(): readonly Unconfirmed[] {
    const { ownLocks, resources } = this.#context
    const locks = ownLocks.all().map(({ name }) => ({ what: 'lock', name }) as const)
    return [...locks, ...resources.listUnfinished()]
  }

  /** The work of this client whose context the call of `close` has. */
  #callers(): readonly RunningWork[] {
    const callers = callingWork()
    return [...this.#context.runningWork].filter((work) => callers.includes(work))
  }

  #drainsOfOthers(): readonly Drain[] {
    const callers = callingWork()
    return this.#drains.filter(({ work }) => !callers.includes(work))
  }

  async #signalHolders(wait: HolderWait, timeoutMs: number | undefined): Promise<Holders> {
    const { closing, scope, resources, ownLocks, runningWork, environment } = this.#context
    const isTeardown = environment.isTearingDown?.() === true
    closing.stop()
    if (!isTeardown) this.#drains = RunningSchedule.drainsOf(this.#context)
    for (const drain of this.#drainsOfOthers()) drain.announce(timeoutMs)
    if (this.#drains.length > 0) await wait.awaitDrains(this.#drains)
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

  async #finish(wait: HolderWait, holders: Holders, timeoutMs: number | undefined): Promise<CloseResult> {
    const { resources, leases, environment, options } = this.#context
    await wait.awaitHolders(holders, graceOf(timeoutMs, options))
    const unconfirmed = await resources.endAll({ timeoutMs: timeoutMs ?? options.timeoutMs })
    await leases.close()
    environment.close()
    return { unconfirmed }
  }
}
