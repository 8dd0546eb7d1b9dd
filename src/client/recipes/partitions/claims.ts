// The partitions that a member waits for or holds. It queues for those that the plan assigns to it, and gives up the rest.
//
// Safety does not depend on the plan: work runs only under its partition's lock, which is released after the work has
// returned. An outdated plan can only delay a partition or move it needlessly.
import { partitionPrefixOf } from '../../../base/partition-groups.ts'
import type { Group } from '../../../scheduling/partitions/group.ts'
import { whenLost } from '../../leases/lock.ts'
import type { HeldSession } from '../session.ts'
import { channels, trace } from '../../runtime/channels.ts'
import { HoldfastError } from '../../types/errors.ts'
import { causeText } from '../../calls/run-outcome.ts'
import type { ClientLock } from '../../types/locks.ts'
import type { GroupState } from './group.ts'
import type { PauseCheck } from './pauses.ts'
import type { Task, Workload } from './workload.ts'

export interface ClaimDeps {
  readonly session: HeldSession
  readonly state: GroupState
  readonly workload: Workload
  readonly pauses: PauseCheck
  readonly report: (error: unknown, partition: number | string) => void
}

interface Claim extends Task {
  readonly stopping: AbortController
  lock: ClientLock | null
}

export class Claims {
  readonly #deps: ClaimDeps
  /** By partition name. A claim is removed when its lock has been released or lost. */
  readonly #claims = new Map<string, Claim>()
  readonly #pending = new Set<Promise<void>>()
  #assigned: ReadonlySet<string> = new Set()
  /** Settles when the member has left the group; null while it stays. */
  #leaving: Promise<void> | null = null

  constructor(deps: ClaimDeps) {
    this.#deps = deps
  }

  holds(name: string): boolean {
    return (this.#claims.get(name)?.lock?.remainingMs() ?? 0) > 0
  }

  /** Whether the member works on exactly the partitions that are assigned to it. */
  get isSettled(): boolean {
    const isRunning = (claim: Claim): boolean => claim.lock?.signal.aborted === false && !this.#isAheadOfEvents(claim)
    return this.#claims.size === this.#assigned.size && [...this.#claims.values()].every(isRunning)
  }

  follow(group: Group, assigned: readonly string[]): void {
    this.#assigned = new Set(assigned)
    for (const claim of this.#claims.values()) {
      const isListed = group.partitions.has(claim.name)
      // A plan that predates the grant is no reason to give a partition up. Two workers could otherwise pass it back
      // and forth, each acting on the other's previous grant.
      if (this.#assigned.has(claim.name) || (isListed && this.#isAheadOfEvents(claim))) continue
      const lock = partitionPrefixOf(group.name) + claim.name
      const isWorking = claim.lock !== null && !claim.signal.aborted
      if (isListed && isWorking && !this.#deps.pauses.allowsMove(lock)) continue
      const message = isListed ? `${lock} moves to another worker` : `${lock} was removed from the list`
      claim.stopping.abort(new HoldfastError('aborted', message, { details: { lock } }))
    }
    for (const name of assigned) this.#claim(group, name)
  }

  /** Stops all work, and resolves when every lock has been released or lost. No lock is released before `left`. */
  async leave(reason: HoldfastError, left: Promise<void>): Promise<void> {
    this.#leaving = left
    this.#assigned = new Set()
    for (const { stopping } of this.#claims.values()) stopping.abort(reason)
    await Promise.all(this.#pending)
  }

  #isAheadOfEvents({ name, lock }: Claim): boolean {
    return lock !== null && lock.token > (this.#deps.state.holders.get(name)?.token ?? 0) && lock.remainingMs() > 0
  }

  #claim(group: Group, name: string): void {
    const { session, state, workload } = this.#deps
    if (this.#claims.has(name) || workload.isRunning(name) || session.signal.aborted) return
    // A grant of this session without a claim was given up, and the event of its end will follow. Requesting the lock
    // because of that grant would displace another request, whose withdrawn grant would do the same, without end.
    if (state.holders.get(name)?.session === session.id) return
    const stopping = new AbortController()
    const partition = group.partitions.get(name) ?? name
    const claim: Claim = { name, partition, stopping, signal: stopping.signal, lock: null }
    this.#claims.set(name, claim)
    const ended = this.#hold(group.name, claim).then(() => {
      this.#claims.delete(name)
      this.#pending.delete(ended)
      if (this.#assigned.has(name)) this.#claim(group, name)
    })
    this.#pending.add(ended)
  }

  /** Waits for a partition's lock and works under it. */
  async #hold(group: string, claim: Claim): Promise<void> {
    const { session, workload, report } = this.#deps
    const { signal, partition } = claim
    const work = async (lock: ClientLock): Promise<void> => {
      claim.lock = lock
      const lost = new Promise((resolve) => whenLost(lock, resolve))
      await trace(
        channels.partition,
        () => ({ group, partition, token: lock.token }),
        () => workload.run(claim, lock),
      )
      // Leave the group before releasing partitions, or the other workers would first rebalance with this one included.
      // After a loss, `withLock` would report this wait as work that has not stopped.
      await Promise.race([this.#leaving, lost])
    }
    try {
      await session.withLock(partitionPrefixOf(group) + claim.name, ({ lock }) => work(lock), {
        signal,
        waitMs: Infinity,
      })
    } catch (error) {
      // The loss of the session is reported once for the worker, not for each partition.
      if (session.signal.aborted || (signal.aborted && !workload.isRunning(claim.name))) return
      report(error, partition)
      if (claim.lock === null) await workload.backOff(claim.name, { cause: causeText(error), lastedMs: 0 }, signal)
    }
  }
}
