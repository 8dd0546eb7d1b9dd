// Implements `partitions`. A worker joins its group with a session, and joins again with a new one whenever it loses
// its membership.
import type { Group } from '../../../scheduling/partitions/group.ts'
import { retryPolicyOf } from '../../../scheduling/partitions/health.ts'
import { runCampaign } from '../campaign.ts'
import type { TermEnd } from '../campaign.ts'
import type { ClientContext } from '../../leases/context.ts'
import { HeldSession } from '../session.ts'
import type { PartitionList, PartitionOptions, PartitionWork, PartitionWorker } from '../../types/partitions.ts'
import { report } from '../../runtime/report.ts'
import { listenTo, sleep, Stopper } from '../../runtime/stop-signal.ts'
import type { StopSignal } from '../../runtime/stop-signal.ts'
import { groupOf } from './group.ts'
import { Membership } from './membership.ts'
import { Workload } from './workload.ts'

/** How long a worker waits for the work of a lost session before it joins again without those partitions. */
const drainMaxMs = 3000

/** The running workers of each client. Each publishes whether the client also works in other groups. */
const workersOf = new WeakMap<ClientContext, Set<RunningWorker>>()

export interface WorkerRequest {
  readonly name: string
  readonly list: PartitionList
  readonly work: PartitionWork
  readonly options: PartitionOptions
}

export class RunningWorker implements PartitionWorker {
  readonly name: string
  readonly #context: ClientContext
  readonly #options: PartitionOptions
  readonly #workload: Workload
  readonly #stopping = new AbortController()
  readonly #ended: Promise<void>
  #group: Group
  #membership: Membership | null = null

  /** Throws `invalid_option` or `closed`. */
  constructor(context: ClientContext, { name, list, work, options }: WorkerRequest) {
    context.scope.throwIfEnded()
    this.name = name
    this.#context = context
    this.#options = options
    this.#group = groupOf(name, list)
    this.#workload = new Workload({
      environment: context.environment,
      options: context.options,
      work,
      policy: retryPolicyOf(options),
      report: this.#report,
      onChange: () => this.#membership?.updateSoon(),
    })
    this.#ended = this.#run()
  }

  get partitions(): readonly (number | string)[] {
    return [...this.#group.partitions].filter(([name]) => this.#membership?.claims.holds(name)).map(([, each]) => each)
  }

  setPartitions(list: PartitionList): void {
    this.#group = groupOf(this.name, list)
    this.#membership?.update()
  }

  stop(): Promise<void> {
    this.#stopping.abort()
    return this.#ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  /** For the CLI: resolves when the worker has been stopped, or has met an error that no retry can fix. */
  static async whenEnded(worker: Pick<PartitionWorker, 'stop'>): Promise<void> {
    if (#ended in worker) await worker.#ended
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
    const context = this.#context
    const { signal: caller } = this.#options
    const stops = caller === undefined ? [context.closing] : [context.closing, caller]
    const unsubscribes = stops.map((stop) => listenTo(stop, () => this.#stopping.abort()))
    if (stops.some(({ aborted }) => aborted)) this.#stopping.abort()
    const siblings = workersOf.getOrInsert(context, new Set()).add(this)
    for (const sibling of siblings) sibling.#membership?.update()
    await runCampaign(context, {
      signal: this.#stopping.signal,
      enter: (signal) => this.#join(signal, () => [...siblings].some(({ name }) => name !== this.name)),
      serve: (membership) => this.#serve(membership),
      onError: (error) => this.#report(error, null),
    }).catch((error: unknown) => this.#report(error, null))
    siblings.delete(this)
    for (const sibling of siblings) sibling.#membership?.update()
    for (const unsubscribe of unsubscribes) unsubscribe()
    this.#workload.stop()
    await this.#workload.drained()
  }

  async #join(signal: StopSignal, hasOtherGroups: () => boolean): Promise<Membership> {
    const context = this.#context
    const { ttlMs, onLost, owner, maxHoldMs, lockDelayMs, maxPartitions } = this.#options
    const sessionOptions = { ttlMs, onLost, owner, maxHoldMs, lockDelayMs, signal }
    const session = await HeldSession.open(context, sessionOptions, (opened) => context.resources.add(opened))
    const group = (): Group => this.#group
    const deps = { context, workload: this.#workload, maxPartitions, group, hasOtherGroups, report: this.#report }
    const membership = new Membership(deps, session)
    try {
      await membership.join(signal)
      return membership
    } catch (error) {
      await this.#close(session)
      throw error
    }
  }

  async #serve(membership: Membership): Promise<TermEnd> {
    this.#membership = membership
    await membership.serve(this.#stopping.signal)
    this.#membership = null
    await this.#close(membership.session)
    return 'lost'
  }

  async #close(session: HeldSession): Promise<void> {
    const { scope, environment } = this.#context
    const { signal } = this.#stopping
    // A closing client closes the session itself. It also reports a session whose close was not confirmed.
    if (scope.hasEnded) return
    if (session.loss === null) return session.close<void>().catch(() => {})
    // Closing a lost session frees its partitions before they expire, so it must wait for their work. Work that hangs
    // lost its lock earlier.
    const waiting = new Stopper()
    const closed = this.#workload.drained({ exceptHung: true }).then(() => session.closeLost(signal))
    void closed.then(() => waiting.stop())
    await sleep(environment, { delayMs: drainMaxMs, signal: waiting }).catch(() => {})
  }

  readonly #report = (error: unknown, partition: number | string | null): void => {
    const { onError } = this.#options
    const subject = `${partition === null ? 'a worker' : `partition ${partition}`} of ${this.name} failed`
    report(subject, error, onError && ((reported) => onError(reported, partition)))
  }
}
