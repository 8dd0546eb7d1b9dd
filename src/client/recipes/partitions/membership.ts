// A worker's membership in its group, which lasts for one session. The member follows the group's events, publishes its
// own record, and passes its part of the plan to its claims.
import { isDeepStrictEqual } from 'node:util'
import { memberLockOf } from '../../../base/partition-groups.ts'
import type { MemberRecord } from '../../../base/partition-groups.ts'
import { describeDissent } from '../../../scheduling/partitions/group.ts'
import type { Group } from '../../../scheduling/partitions/group.ts'
import { gatheringMaxMs, isGathering, newMember, recordOf, stepMember } from '../../../scheduling/partitions/member.ts'
import type { WorkerFacts } from '../../../scheduling/partitions/member.ts'
import { callRoll } from '../../../scheduling/partitions/roll-call.ts'
import type { ClientContext } from '../../leases/context.ts'
import type { HeldLock } from '../../leases/lock.ts'
import type { HeldSession } from '../session.ts'
import { retry } from '../../runtime/backoff.ts'
import type { Timer } from '../../runtime/clock.ts'
import { categoryOf, closed, HoldfastError } from '../../types/errors.ts'
import { listenTo, Stopper } from '../../runtime/stop-signal.ts'
import type { StopSignal } from '../../runtime/stop-signal.ts'
import { subscribe } from '../watch.ts'
import { Claims } from './claims.ts'
import { GroupState } from './group.ts'
import { PauseCheck } from './pauses.ts'
import type { Workload } from './workload.ts'

/** How long events may stay away when they are due, before that is reported. It outlasts a change of node. */
const eventDelayMaxMs = 20_000
const publishBackoff = { firstMs: 100, maxMs: 5000 }

export interface MembershipDeps {
  readonly context: ClientContext
  readonly workload: Workload
  readonly maxPartitions: number | undefined
  /** The worker's current list. */
  readonly group: () => Group
  readonly hasOtherGroups: () => boolean
  readonly report: (error: unknown, partition: number | string | null) => void
}

export class Membership {
  readonly session: HeldSession
  readonly state: GroupState
  readonly claims: Claims
  readonly #deps: MembershipDeps
  readonly #pauses: PauseCheck
  readonly #ending = new Stopper()
  /** Settles when the events have ended. It rejects if the cluster has rejected the subscription. */
  #following: Promise<void> = Promise.resolve()
  #lock: HeldLock | null = null
  #published: MemberRecord | null = null
  #isPublishing = false
  #member = newMember
  #eventsDue: Timer | null = null
  #nextStep: Timer | null = null
  #lastStepAt = -Infinity
  /** Whether a change waits for the next step. */
  #isOutdated = false
  /** When the member stops waiting for other new members. Null once it has. */
  #gatheringEndsAt: number | null = Infinity
  #isDissentReported = false

  constructor(deps: MembershipDeps, session: HeldSession) {
    this.#deps = deps
    this.session = session
    const state = new GroupState(deps.group().name)
    this.state = state
    this.#pauses = new PauseCheck({ context: deps.context, signal: this.#ending, onRead: () => this.update() })
    this.claims = new Claims({ session, state, workload: deps.workload, pauses: this.#pauses, report: deps.report })
  }

  /** Becomes a member, but only once events arrive: a member without them could not take its share. */
  async join(signal: StopSignal): Promise<void> {
    const { session } = this
    const unsubscribes = [signal, session.signal].map((each) => listenTo(each, () => this.#ending.stop()))
    try {
      await new Promise<void>((onSynced, reject) => {
        this.#following = this.#follow(onSynced)
        this.#following.then(onSynced, reject)
      })
      this.#callRoll()
      const metadata = this.#record()
      const name = memberLockOf(this.#deps.group().name, session.id)
      // The lock is this session's own, so only a pause or a quarantine of the group makes it wait.
      this.#lock = await session.take(name, { signal, metadata, maxHoldMs: 0, lockDelayMs: 0, waitMs: Infinity })
      this.#published = metadata
      this.#gatheringEndsAt = this.#now() + gatheringMaxMs
    } catch (error) {
      this.#ending.stop()
      throw error
    } finally {
      for (const unsubscribe of unsubscribes) unsubscribe()
    }
  }

  /**
   * Takes part until `signal` aborts or the membership is lost, which is reported at once. Resolves when the locks of
   * all partitions have been released or lost.
   */
  async serve(signal: AbortSignal): Promise<void> {
    const { group, report } = this.#deps
    const lock = this.#lock
    if (lock === null) return
    const unsubscribes = [signal, lock.signal].map((each) => listenTo(each, () => this.#ending.stop()))
    if (signal.aborted || lock.signal.aborted) this.#ending.stop()
    this.update()
    const failure = await new Promise((resolve) => {
      listenTo(this.#ending, () => resolve(null))
      this.#following.then(() => resolve(null), resolve)
    })
    this.#ending.stop()
    for (const unsubscribe of unsubscribes) unsubscribe()
    this.#pauses.stop()
    this.#nextStep?.cancel()
    const error = failure ?? lock.loss ?? lock.revocation
    const left = lock.release().catch(() => {})
    const released = this.claims.leave(lock.loss ?? closed(`this worker of ${group().name}`), left)
    if (error !== null) report(error, null)
    await Promise.all([left, released])
  }

  /** Whether the group knows this member's current record, and the member works on exactly its share. */
  get isSettled(): boolean {
    const own = this.state.memberOf(this.session.id)
    const isCurrent = own !== undefined && isDeepStrictEqual(own, { ...own, ...this.#record() })
    const isWaiting = this.#isOutdated || this.#gatheringEndsAt !== null
    return isCurrent && own.status !== 'joining' && !isWaiting && !this.#ending.aborted && this.claims.isSettled
  }

  /** Acts on the group's state, the worker's list and its health. Call it whenever one of them has changed. */
  update(): void {
    const { state, session } = this
    this.#isOutdated = false
    const own = state.memberOf(session.id)
    if (this.#lock === null || own === undefined || !state.isSynced || this.#ending.aborted) return
    const facts = this.#facts()
    const now = this.#now()
    const allowsMove = (lock: string): boolean => this.#pauses.allowsMove(lock)
    const step = stepMember(this.#member, facts, { state, own, now, ttlMs: session.ttlMs, allowsMove })
    this.#member = step.member
    this.#lastStepAt = now
    if (now >= (this.#gatheringEndsAt ?? Infinity) || !isGathering(state)) this.#gatheringEndsAt = null
    this.#updateIn(Math.min(step.wakeAt, this.#gatheringEndsAt ?? Infinity) - now)
    void this.#publish(this.#lock)
    if (this.#gatheringEndsAt === null) this.claims.follow(facts.group, step.assigned)
    this.#reportDissent(facts.group)
  }

  /** Like `update`, but it combines the changes that follow a step closely. */
  updateSoon(): void {
    if (this.#isOutdated || this.#ending.aborted) return
    const delayMs = this.#lastStepAt + stepIntervalMs(this.#deps.group()) - this.#now()
    if (delayMs <= 0) return this.update()
    this.#isOutdated = true
    this.#updateIn(delayMs)
  }

  #updateIn(delayMs: number): void {
    this.#nextStep?.cancel()
    this.#nextStep = delayMs === Infinity ? null : this.#deps.context.environment.setTimer(delayMs, () => this.update())
  }

  #now(): number {
    return Math.floor(this.#deps.context.environment.clock.now().monotonicMs)
  }

  async #follow(onSynced: () => void): Promise<void> {
    const watched = { prefix: `${this.#deps.group().name}/` }
    // The record that a roll call publishes shows whether only the events are failing, or the whole cluster.
    const probe = (): void => void (this.#lock !== null && this.#callRoll())
    const options = { watched, signal: this.#ending, onOutage: probe, onSilence: probe }
    this.#expectEvents()
    try {
      for await (const events of subscribe(this.#deps.context, options)) {
        this.state.apply(events)
        if (!this.state.isSynced) continue
        this.#eventsDue?.cancel()
        this.#eventsDue = null
        onSynced()
        this.updateSoon()
      }
    } finally {
      this.#eventsDue?.cancel()
    }
  }

  #expectEvents(): void {
    const { context, group, report } = this.#deps
    const message =
      `this worker of ${group().name} reaches the cluster but receives no events, so it takes no new partitions: ` +
      'check that no proxy buffers or blocks /v1/events'
    this.#eventsDue ??= context.environment.setTimer(eventDelayMaxMs, () =>
      report(new HoldfastError('unreachable', message), null),
    )
  }

  #facts(): WorkerFacts {
    const { group, maxPartitions, hasOtherGroups, workload: health } = this.#deps
    const holds = (name: string): boolean => this.claims.holds(name)
    return { group: group(), maxPartitions, hasOtherGroups: hasOtherGroups(), health, holds }
  }

  #record(): MemberRecord {
    return recordOf(this.#member, this.#facts())
  }

  /** Publishes the member's record until it is current. Changes during a request are combined into the next one. */
  async #publish(lock: HeldLock): Promise<void> {
    if (this.#isPublishing) return
    this.#isPublishing = true
    const { context, report } = this.#deps
    const signal = this.#ending
    const shouldRetry = (error: unknown, failures: number): boolean => {
      // Outages and the loss of the session are reported elsewhere.
      const isNews = categoryOf(error) !== 'outage' && categoryOf(error) !== 'ended'
      if (failures === 1 && isNews && !signal.aborted && !lock.signal.aborted) report(error, null)
      return !signal.aborted
    }
    while (!signal.aborted && !isDeepStrictEqual(this.#record(), this.#published)) {
      const record = this.#record()
      const send = (): Promise<void> => lock.proclaim(record)
      await retry(context.environment, { backoff: publishBackoff, signal, shouldRetry }, send).catch(() => {})
      this.#published = record
      if (!signal.aborted && (this.state.memberOf(this.session.id)?.round ?? 0) < record.round) this.#expectEvents()
    }
    this.#isPublishing = false
  }

  #callRoll(): void {
    this.#member = { ...this.#member, rollCall: callRoll(this.#member.rollCall, this.state) }
    if (this.#lock !== null) void this.#publish(this.#lock)
  }

  #reportDissent(group: Group): void {
    const message = describeDissent(group, this.state, this.session.id)
    const wasReported = this.#isDissentReported
    this.#isDissentReported = message !== null
    if (message !== null && !wasReported) this.#deps.context.options.onTrouble({ kind: 'partitions_differ', message })
  }
}

/**
 * The least time between two steps. Each step plans all partitions, and each partition that starts or moves causes
 * events, so a step for every event would take time that grows with the square of the list.
 */
function stepIntervalMs({ names }: Group): number {
  return Math.min(200, 5 * Math.floor(names.length / 100))
}
