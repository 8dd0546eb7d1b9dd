// A worker's membership in its group, which lasts for one session. The member follows the group's events, publishes its
// own record, and passes its part of the plan to its claims.
import { isDeepStrictEqual } from 'node:util'
import { memberLockOf, partitionPrefixOf } from '../../base/partition-groups.ts'
import type { MemberRecord } from '../../base/partition-groups.ts'
import type { ClientContext } from '../locks/context.ts'
import type { HeldLock } from '../locks/lock.ts'
import type { HeldSession } from '../locks/session.ts'
import { retry } from '../shared/backoff.ts'
import type { Timer } from '../shared/clock.ts'
import { categoryOf, closed, HoldfastError } from '../shared/errors.ts'
import { listenTo, Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import { subscribe } from '../watching/watch.ts'
import { Claims } from './claims.ts'
import { GroupState } from './group.ts'
import type { Group } from './group.ts'
import { OverloadGuard } from './overload.ts'
import { PauseCheck } from './pauses.ts'
import { planOf } from './plan.ts'
import type { Plan } from './plan.ts'
import { RollCall } from './roll-call.ts'
import type { Workload } from './workload.ts'

/** How long a partition may stay unclaimed before the other members call the roll. */
const unclaimedMaxMs = 2000
/** How long events may stay away when they are due, before that is reported. It outlasts a change of node. */
const eventDelayMaxMs = 20_000
/** The budgets for each list of names in a member's record, and for all lists. A lock's metadata has 4096 bytes. */
const listBytesMax = 1200
const listsBytesMax = 3780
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
  readonly #rollCall: RollCall
  readonly #overload: OverloadGuard
  readonly #pauses: PauseCheck
  readonly #ending = new Stopper()
  /** Settles when the events have ended. It rejects if the cluster has rejected the subscription. */
  #following: Promise<void> = Promise.resolve()
  #lock: HeldLock | null = null
  #published: MemberRecord | null = null
  #isPublishing = false
  /** False while all partitions are paused, because workers of release 0.6.0 would stop some of them for a new member. */
  #isAdmitted = false
  #eventsDue: Timer | null = null
  #unclaimed: Timer | null = null
  #isDissentReported = false

  constructor(deps: MembershipDeps, session: HeldSession) {
    this.#deps = deps
    this.session = session
    const state = new GroupState(deps.group().name)
    this.state = state
    const onChange = (): void => this.update()
    this.#pauses = new PauseCheck({ context: deps.context, signal: this.#ending, onRead: onChange })
    this.claims = new Claims({ session, state, workload: deps.workload, pauses: this.#pauses, report: deps.report })
    this.#rollCall = new RollCall({ timers: deps.context.environment, state, probationMs: session.ttlMs, onChange })
    this.#overload = new OverloadGuard({ timers: deps.context.environment, workload: deps.workload, onChange })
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
      this.#rollCall.start()
      const metadata = this.#record()
      const name = memberLockOf(this.#deps.group().name, session.id)
      // The lock is this session's own, so only a pause or a quarantine of the group makes it wait.
      this.#lock = await session.take(name, { signal, metadata, maxHoldMs: 0, lockDelayMs: 0, waitMs: Infinity })
      this.#published = metadata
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
    this.#rollCall.stop()
    this.#overload.stop()
    this.#pauses.stop()
    this.#unclaimed?.cancel()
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
    return isCurrent && own.status !== 'joining' && !this.#ending.aborted && this.claims.isSettled
  }

  /** Acts on the group's state, the worker's list and its health. Call it whenever one of them has changed. */
  update(): void {
    const { state, session } = this
    const own = state.memberOf(session.id)
    if (this.#lock === null || own === undefined || !state.isSynced || this.#ending.aborted) return
    const group = this.#deps.group()
    this.#rollCall.update(own.round)
    this.#isAdmitted ||= state.holders.size === 0 || this.#pauses.allowsMove(partitionPrefixOf(group.name))
    this.#overload.update(group, state)
    void this.#publish(this.#lock)
    // Plan with the answer, the list and the limit that this member is about to publish. It would otherwise drop its partitions.
    const self = { ...own, round: this.#rollCall.round, digest: group.digest, maxPartitions: this.#maxPartitions }
    const { holders, queues, closedRound } = state
    const members = state.members.map((member) => (member === own ? self : member))
    const plan = planOf(group, { members, holders, queues, closedRound })
    const assigned = plan.get(session.id) ?? []
    this.claims.follow(group, assigned)
    this.#overload.noteAssigned(assigned.length)
    this.#watchForUnclaimed(plan)
    this.#reportDissent(group)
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
        this.update()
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

  get #maxPartitions(): number | undefined {
    const max = Math.min(this.#deps.maxPartitions ?? Infinity, this.#overload.limit)
    return max === Infinity ? undefined : max
  }

  #record(): MemberRecord {
    const { workload, group, hasOtherGroups } = this.#deps
    const { names, digest, isNumbered } = group()
    const { round, closedRound } = this.#rollCall
    const status = this.#isAdmitted ? this.#rollCall.status : 'joining'
    return {
      partitions: names.length,
      digest,
      maxPartitions: this.#maxPartitions,
      status: status === 'joining' || workload.isHealthy ? status : 'standby',
      round,
      closedRound,
      hasOtherGroups: hasOtherGroups(),
      isNumbered,
      ...this.#lists(isNumbered ? [] : names),
    }
  }

  #lists(all: readonly string[]): Pick<MemberRecord, 'names' | 'failing' | 'unnamedFailing' | 'causes' | 'hung'> {
    const { workload } = this.#deps
    const candidates = [...workload.failing.keys()]
    // Other members take over only what is published, so partitions that have moved must not use up the list.
    const held = new Set(candidates.filter((name) => this.claims.holds(name)))
    const [names, failing, hung] = [fitting(all), fitting(new Set([...held, ...candidates])), fitting(workload.hung)]
    const causes = failing.map((name) => workload.failing.get(name) ?? '')
    const changed = causes.map((cause, index) => (cause === causes[index - 1] ? '' : cause))
    const leftBytes = listsBytesMax - Buffer.byteLength(JSON.stringify([names, failing, hung]))
    const unnamedFailing = Math.max(0, held.size - failing.length)
    return { names, failing, unnamedFailing, causes: fitting(changed, leftBytes), hung }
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
    this.#rollCall.start()
    if (this.#lock !== null) void this.#publish(this.#lock)
  }

  /** Calls the roll if another member does not even queue for its partitions. They then go to the members that answer. */
  #watchForUnclaimed(plan: Plan): void {
    const { holders, queues } = this.state
    const isUnclaimed = (name: string): boolean => !holders.has(name) && !queues.has(name)
    if ([...plan].some(([session, names]) => session !== this.session.id && names.some(isUnclaimed))) {
      this.#unclaimed ??= this.#deps.context.environment.setTimer(unclaimedMaxMs, () => {
        this.#unclaimed = null
        this.#callRoll()
      })
    } else {
      this.#unclaimed?.cancel()
      this.#unclaimed = null
    }
  }

  #reportDissent({ name, names, digest }: Group): void {
    const other = this.state.members.find((member) => member.digest !== digest && member.session !== this.session.id)
    const isNew = other !== undefined && !this.#isDissentReported
    this.#isDissentReported = other !== undefined
    if (!isNew) return
    const counts = `${names.length} here, ${other.partitions} at ${JSON.stringify(other.owner)}`
    const message = `the workers of ${name} have different partitions (${counts}), which is normal only during a deployment`
    this.#deps.context.options.onTrouble({ kind: 'partitions_differ', message })
  }
}

/** As many of the first names as fit into a budget. */
function fitting(names: Iterable<string>, bytesMax = listBytesMax): readonly string[] {
  const list: string[] = []
  let bytes = 0
  for (const name of names) {
    bytes += Buffer.byteLength(JSON.stringify(name)) + 1
    if (bytes > bytesMax) break
    list.push(name)
  }
  return list
}
