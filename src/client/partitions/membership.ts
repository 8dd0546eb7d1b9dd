// A worker's membership in its group, which lasts for one session. The member follows the group's events, queues for the
// partitions that are assigned to it, and gives up the others.
//
// Safety does not depend on the assignment: work runs only under its partition's lock, which is released after the work
// has returned. An outdated assignment can only delay a partition or move it needlessly.
import type { ClientContext } from '../locks/context.ts'
import { backOffCampaign } from '../locks/election.ts'
import type { HeldSession } from '../locks/session.ts'
import { elapsedMs } from '../shared/clock.ts'
import { closed, HoldfastError } from '../shared/errors.ts'
import type { PartitionOptions, PartitionWork } from '../shared/partition-types.ts'
import { allowManyListeners, listenTo, pause } from '../shared/stop-signal.ts'
import type { ClientLock } from '../shared/types.ts'
import { subscribe } from '../watching/watch.ts'
import { GroupState, memberLockOf, memberMetadataOf } from './group.ts'
import type { Group } from './group.ts'

const retryDefaultMs = 1000
const retryDoublingsMax = 5

export interface MembershipDeps {
  readonly context: ClientContext
  readonly group: Group
  readonly work: PartitionWork
  readonly options: Pick<PartitionOptions, 'maxPartitions' | 'retryMs'>
  readonly report: (error: unknown, partition: number | string) => void
}

/** A partition that this member waits for or holds. */
interface Claim {
  readonly partition: number | string
  readonly stopping: AbortController
  lock: ClientLock | null
}

export class Membership {
  readonly session: HeldSession
  readonly state: GroupState
  readonly #deps: MembershipDeps
  /** By lock name. A claim is removed only when it has ended, so a partition never runs twice in one worker. */
  readonly #claims = new Map<string, Claim>()
  readonly #pending = new Set<Promise<void>>()
  /** The locks that this member should hold; null until the group's state is known, and again once it leaves. */
  #assigned: ReadonlySet<string> | null = null
  /** Settles when the member lock has been released or lost. */
  #left: Promise<void> = Promise.resolve()
  #isDissentReported = false

  constructor(deps: MembershipDeps, session: HeldSession) {
    this.#deps = deps
    this.session = session
    this.state = new GroupState(deps.group)
  }

  /** Takes part until `signal` aborts, or rejects when the membership is lost. Either way, all work has returned. */
  async run(signal: AbortSignal): Promise<void> {
    const { group, options } = this.#deps
    const metadata = memberMetadataOf(group, options.maxPartitions)
    const name = memberLockOf(group, this.session.id)
    const lockOptions = { signal, metadata, maxHoldMs: 0, lockDelayMs: 0 }
    this.#left = this.session.withLock(name, (held) => this.#follow(held.signal), lockOptions)
    try {
      await this.#left
    } finally {
      await Promise.all(this.#pending)
    }
  }

  holds(lock: string): boolean {
    return (this.#claims.get(lock)?.lock?.remainingMs() ?? 0) > 0
  }

  /** Whether this member works on exactly the partitions that are assigned to it. */
  get isSettled(): boolean {
    const isRunning = ([name, { lock }]: [string, Claim]): boolean =>
      lock !== null && !lock.signal.aborted && lock.token === this.state.holderOf(name)?.token
    return this.#claims.size === this.#assigned?.size && [...this.#claims].every(isRunning)
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { context, group } = this.#deps
    try {
      for await (const events of subscribe(context, { watched: { prefix: `${group.name}/` }, signal })) {
        if (!this.state.apply(events) || signal.aborted) continue
        this.#rebalance()
        this.#reportDissent()
      }
    } finally {
      this.#assigned = null
      const reason = closed(`this worker of ${group.name}`)
      for (const { stopping } of this.#claims.values()) stopping.abort(reason)
    }
  }

  #rebalance(): void {
    const assigned = this.state.assignedTo(this.session.id)
    this.#assigned = assigned
    for (const [name, { lock, stopping }] of this.#claims) {
      // An assignment that predates the grant is no reason to give a partition up. Two workers could otherwise pass it
      // back and forth, each acting on the other's previous grant.
      if (assigned.has(name) || (lock !== null && lock.token !== this.state.holderOf(name)?.token)) continue
      stopping.abort(new HoldfastError('aborted', `${name} moves to another worker`, { details: { lock: name } }))
    }
    for (const name of assigned) this.#claim(name)
  }

  #reportDissent(): void {
    const { context, group } = this.#deps
    const [other] = this.state.dissenters
    const isNew = other !== undefined && !this.#isDissentReported
    this.#isDissentReported = other !== undefined
    if (!isNew) return
    const counts = `${group.locks.length} here, ${Number(other.metadata?.['partitions'])} at ${JSON.stringify(other.owner)}`
    const message = `the workers of ${group.name} have different partitions (${counts}), so their shares may be uneven until all have the same list`
    context.options.onTrouble({ kind: 'partitions_differ', message })
  }

  #claim(name: string, failures = 0): void {
    // A grant of this session without a claim was given up, and the event of its end will follow. Requesting the lock
    // because of that grant would displace another request, whose withdrawn grant would do the same, without end.
    if (this.#claims.has(name) || this.state.holderOf(name)?.session === this.session.id) return
    const partition = this.#deps.group.partitions.get(name) ?? name
    const claim: Claim = { partition, stopping: new AbortController(), lock: null }
    this.#claims.set(name, claim)
    const ended = this.#hold(name, claim, failures).then((failuresNow) => {
      this.#claims.delete(name)
      this.#pending.delete(ended)
      if (this.#assigned?.has(name) === true && !this.#deps.context.scope.hasEnded) this.#claim(name, failuresNow)
    })
    this.#pending.add(ended)
  }

  /** Waits for a partition's lock and works under it. Returns the number of consecutive failures to acquire it. */
  async #hold(name: string, claim: Claim, failures: number): Promise<number> {
    const { context, report } = this.#deps
    const { signal } = claim.stopping
    try {
      await this.session.withLock(name, ({ lock }) => this.#keepWorking(claim, lock), { signal, waitMs: Infinity })
      return 0
    } catch (error) {
      // The loss of the session is reported once for the worker, not for each partition.
      if (signal.aborted || this.session.signal.aborted) return 0
      report(error, claim.partition)
      const before = claim.lock === null ? failures : 0
      claim.lock = null
      await backOffCampaign(context, { failures: before, signal })
      return before + 1
    }
  }

  /** Restarts the work until the lock's signal aborts. The lock is kept meanwhile, so that a failure moves nothing. */
  async #keepWorking(claim: Claim, lock: ClientLock): Promise<void> {
    const { environment } = this.#deps.context
    const { retryMs = retryDefaultMs } = this.#deps.options
    claim.lock = lock
    for (let failures = 0; !lock.signal.aborted && lock.remainingMs() > 0;) {
      const from = environment.clock.now()
      const hasFailed = await this.#workOnce(claim, lock)
      const ranLong = elapsedMs({ from, to: environment.clock.now() }) > retryMs * 2 ** retryDoublingsMax
      if (!hasFailed || ranLong) failures = 0
      const delayMs = retryMs * 2 ** Math.min(failures, retryDoublingsMax)
      if (hasFailed) failures++
      await pause(environment, { delayMs, signal: lock.signal }).catch(() => {})
    }
    // Leave the group before releasing partitions, or the other workers would first rebalance with this one included.
    if (this.#assigned === null || this.session.signal.aborted) await this.#left.catch(() => {})
  }

  /** Calls the work with a signal of its own, which also stops what the work leaves behind. Returns whether it failed. */
  async #workOnce({ partition, stopping }: Claim, lock: ClientLock): Promise<boolean> {
    const call = new AbortController()
    const { signal } = call
    allowManyListeners(signal)
    const unsubscribe = listenTo(lock.signal, () => call.abort(stopping.signal.reason ?? lock.signal.reason))
    try {
      await this.#deps.work({ partition, lock, token: lock.token, signal })
      return false
    } catch (error) {
      const isAbort = error instanceof Error && (error.name === 'AbortError' || error.cause === signal.reason)
      const wasStopped = signal.aborted && (isAbort || error === signal.reason || error === lock.signal.reason)
      if (!wasStopped) this.#deps.report(error, partition)
      return true
    } finally {
      unsubscribe()
      call.abort()
    }
  }
}
