// Tracks leases on the user's thread while the renewer (renewer.ts) renews them in another. The manager knows each
// lease's deadline and notifies the holder when a lease is lost. It always processes the renewer's pending messages
// before it declares a loss, because after a blocked event loop there may be renewals that it has not seen yet.
import { TransientMap } from '../../../base/transient.ts'
import type { RenewalHint } from '../../connections/mux-connection.ts'
import { backoffMs } from '../../runtime/backoff.ts'
import { killTime, laterOf, leftMs, marginMs, suspensionCheckMs, wasSuspended } from '../../runtime/clock.ts'
import type { Clock, Instant, Period, Timer } from '../../runtime/clock.ts'
import { howEnded, lockLost, lostExitCode } from '../../types/errors.ts'
import type { HoldfastError } from '../../types/errors.ts'
import type { OnLost, Trouble } from '../../types/locks.ts'
import type { FromRenewer, LeaseName, LeaseRenewal, LeaseToRenew, LossReason, ToRenewer } from './messages.ts'

export interface RenewalOptions {
  /** The endpoints to renew at. This property is read when the first lease is held. */
  readonly endpoints: readonly string[]
  /** The cluster ID, if a response has reported it. It is read together with `endpoints`. */
  readonly cluster?: string | null
  /** Whether to send renewals directly to the leader once a response has named it. */
  readonly followLeader: boolean
}

/** A lock or session that was granted for a limited time and must be renewed. */
export interface Lease {
  readonly what: LeaseName
  readonly ttlMs: number
  /** The time just before the granting request was sent. */
  readonly sentAt: Instant
  readonly validForMs: number
  /**
   * The validity of the lease that this one replaces, for the same lock or session. The later deadline applies, because
   * a renewal may have succeeded since `sentAt`.
   */
  readonly before?: Period | undefined
  /** The lease only enforces a deadline, and must never be renewed. */
  readonly isFixed?: true
  readonly onLost: OnLost
  /**
   * Called once, when a node reports that the lease has ended, or at the latest one safety margin before the deadline.
   * It is never called after `forget` or before `hold` has returned.
   */
  readonly lost: (reason: HoldfastError) => void
  /**
   * Called, possibly repeatedly, when a node reports that the lease was revoked. It remains held until its deadline.
   */
  readonly revoked?: (reason: string | undefined) => void
  /** Called when a session was renewed. `before` is its previous deadline. */
  readonly renewed?: (renewal: LeaseRenewal, before: Period) => void
  /** Called when renewals are failing and less than a third of the TTL remains. */
  readonly late?: (trouble: Trouble) => void
}

export interface LeaseHandle {
  /**
   * The time until the lease counts as lost. If it returns 0 for a lost lease, `lost` has been called. It only reads
   * the clock and sends no request.
   */
  remainingMs(): number
  /** The validity period from the most recent successful renewal. */
  valid(): Period
  /** Stops renewing the lease, without any action at its deadline. */
  forget(): void
  /**
   * Stops renewing the lease, which is then lost at its deadline and triggers `onLost`, even if the manager has been
   * closed by then. Such a lease does not keep the process alive.
   */
  letExpire(): void
}

export interface LeaseManager {
  hold(lease: Lease): LeaseHandle
  /** Reports that the endpoints now belong to another cluster, which loses all leases. */
  moveTo(cluster: string): void
  /** Passes the cluster's members to the renewer. */
  setMembers(members: string): void
  /** Called when the renewer learns of other members. */
  onMembers?: (members: string) => void
  /** Called about once a second while renewals find no usable node, and with null when they have found one again. */
  onReachability?: (failure: string | null) => void
  /** Renews the leases that the hint names immediately. */
  hint(hint: RenewalHint): void
  /** Forgets all leases, except those that were left to expire. */
  close(): Promise<void>
}

/** The message channel to the renewer. */
export interface RenewerLink {
  post(message: ToRenewer): void
  /** Synchronously takes the next message not yet delivered to `received`; undefined if there is none. */
  receive(): FromRenewer | undefined
  close(): Promise<void>
}

export interface LinkEvents {
  received(message: FromRenewer): void
  /** The renewer has crashed, exited or stopped responding. */
  crashed(): void
}

export interface LeaseManagerDeps {
  readonly clock: Clock
  /** A pending timer keeps the process alive, so the process runs for as long as any lease is held. */
  setTimer(delayMs: number, fire: () => void): { cancel(): void }
  /** Like `setTimer`, without keeping the process alive. It is absent if the renewer runs in this thread. */
  setBackgroundTimer?(delayMs: number, fire: () => void): Timer
  connect(events: LinkEvents): RenewerLink
  /** Exits the process normally, running its exit handlers. */
  exit(code: number): void
  /** Kills the process after a delay, without keeping it alive. It is absent if the renewer runs in this thread. */
  killAfter?(delayMs: number): Timer
}

interface ManagedLease {
  readonly id: number
  readonly lease: Lease
  /** The validity period from the most recent successful renewal. */
  valid: Period
  /** The last reported renewal failure and the deadline it applied to, in case this thread detects the loss first. */
  late?: { readonly valid: Period; readonly why: string | null }
  /** The pending kill after the loss, in case the renewer fails before it can kill the process itself. */
  kill?: Timer | undefined
}

/** The delay before restarting the renewer. It doubles until the renewer sends a message, to slow down a crash loop. */
const reconnectBackoff = { firstMs: 100, maxMs: 10_000 }

export class RenewingLeaseManager implements LeaseManager {
  onMembers?: (members: string) => void
  onReachability?: (failure: string | null) => void
  readonly #deps: LeaseManagerDeps
  /** The latest member list, for a renewer that starts later. */
  #members: string | null = null
  /** Null until the first lease is held, and while the renewer is down. */
  #link: RenewerLink | null = null
  readonly #held = new TransientMap<number, ManagedLease>()
  /** Leases that were left to expire. Both threads enforce their deadlines, because either may be blocked. */
  readonly #expiring = new Map<number, ManagedLease>()
  #lastId = 0
  /**
   * One timer for all leases, which keeps the process alive while any is held. A timer per lease would add a fifth to the
   * client's CPU cost of a short lock.
   */
  #timer: { cancel(): void } | null = null
  /**
   * When the timer fires, and the earliest time at which a lease can expire. Both use the monotonic clock, so they are
   * only correct if the machine has not been suspended since `#awakeSince`.
   */
  #checksAtMs = 0
  #endsAtMs = Infinity
  #awakeSince: Instant
  #reconnects = 0
  #stage: 'idle' | 'connected' | 'broken' | 'closed' = 'idle'
  #isClosing = false
  /** Set once a lease is lost whose `onLost` ends the process. */
  #mustEndProcess = false

  constructor(deps: LeaseManagerDeps) {
    this.#deps = deps
    this.#awakeSince = deps.clock.now()
  }

  hold(lease: Lease): LeaseHandle {
    const { sentAt, validForMs, before } = lease
    const id = ++this.#lastId
    const now = this.#deps.clock.now()
    const granted = { from: sentAt, ms: validForMs }
    const valid = before === undefined ? granted : laterOf(granted, before, now)
    const held: ManagedLease = { id, lease, valid }
    if (this.#isIdle) this.#awakeSince = now
    if (this.#stage === 'idle') this.#connect()
    this.#held.set(id, held)
    this.#sendToRenewer(held)
    const isFirst = this.#held.size === 1
    this.#endsAtMs = Math.min(this.#endsAtMs, now.monotonicMs + this.#left(held, now))
    if (isFirst || this.#endsAtMs < this.#checksAtMs) this.#scheduleCheck(now)
    return {
      remainingMs: () => this.#remainingMs(id),
      valid: () => {
        this.#readMessages()
        return held.valid
      },
      forget: () => {
        held.kill?.cancel()
        this.#forget(id)
      },
      letExpire: () => this.#letExpire(held),
    }
  }

  moveTo(cluster: string): void {
    this.#members = null
    this.#link?.post({ kind: 'moved', cluster })
    for (const held of [...this.#held.values(), ...this.#expiring.values()])
      if (this.#find(held.id) === held) this.#lose(held, { kind: 'moved' })
  }

  setMembers(members: string): void {
    this.#members = members
    this.#link?.post({ kind: 'members', members })
  }

  hint(hint: RenewalHint): void {
    if (this.#held.size > 0) this.#link?.post({ kind: 'hint', hint })
  }

  async close(): Promise<void> {
    for (const id of this.#held.keys()) this.#forget(id)
    this.#isClosing = true
    await this.#closeLink()
  }

  /** Stops the renewer, unless it may still have to kill the process. */
  async #closeLink(): Promise<void> {
    if (this.#mustEndProcess) return
    for (const { lease } of this.#expiring.values()) if (lease.onLost !== 'abort') return
    const link = this.#link
    this.#stage = 'closed'
    this.#link = null
    if (this.#held.size === 0) this.#timer?.cancel()
    await link?.close()
  }

  #connect(): void {
    this.#stage = 'connected'
    this.#link = this.#deps.connect({
      received: (message) => this.#onMessage(message),
      crashed: () => this.#reconnect(),
    })
    if (this.#members !== null) this.setMembers(this.#members)
    for (const held of this.#held.values()) this.#sendToRenewer(held)
    for (const held of this.#expiring.values()) this.#sendToRenewer(held)
  }

  /** Restarts the renewer after a delay. The new one receives all held leases with the deadlines known here. */
  #reconnect(): void {
    if (this.#stage !== 'connected') return
    this.#link = null
    this.#stage = 'idle'
    if (this.#isIdle) return
    this.#stage = 'broken'
    const begin = (): void => {
      if (this.#stage !== 'broken') return
      this.#stage = 'idle'
      if (!this.#isIdle) this.#connect()
    }
    this.#deps.setTimer(backoffMs(reconnectBackoff, this.#reconnects++), begin)
  }

  get #isIdle(): boolean {
    return this.#held.size === 0 && this.#expiring.size === 0
  }

  #sendToRenewer({ id, lease: { what, ttlMs, onLost, isFixed }, valid }: ManagedLease): void {
    const lease: LeaseToRenew = { id, what, ttlMs, valid, onLost }
    this.#link?.post({ kind: 'hold', lease: isFixed || this.#expiring.has(id) ? { isFixed: true, ...lease } : lease })
  }

  #remainingMs(id: number): number {
    this.#readMessages()
    const held = this.#find(id)
    if (held === undefined) return 0
    const remainingMs = this.#left(held, this.#deps.clock.now())
    if (remainingMs > 0) return remainingMs
    this.#link?.post({ kind: 'givenUp', id })
    this.#lose(held, { kind: 'deadline', lastFailure: held.late?.valid === held.valid ? held.late.why : null })
    return 0
  }

  #forget(id: number): void {
    this.#drop(id)
    // Notify the renewer even of a lost lease, or it would still carry out the lease's `onLost` action.
    this.#link?.post({ kind: 'forget', id })
    if (this.#isClosing && this.#held.size === 0) void this.#closeLink()
  }

  #letExpire(held: ManagedLease): void {
    if (!this.#held.has(held.id)) return
    this.#held.delete(held.id)
    this.#expiring.set(held.id, held)
    if (this.#held.size === 0) this.#scheduleCheck(this.#deps.clock.now())
    this.#link?.post({ kind: 'runOut', id: held.id })
  }

  #find(id: number): ManagedLease | undefined {
    return this.#held.get(id) ?? this.#expiring.get(id)
  }

  #drop(id: number): void {
    this.#expiring.delete(id)
    this.#held.delete(id)
    if (this.#held.size > 0) return
    if (this.#expiring.size > 0) return this.#scheduleCheck(this.#deps.clock.now())
    this.#timer?.cancel()
    this.#endsAtMs = Infinity
  }

  #left({ valid, lease }: ManagedLease, now: Instant): number {
    return leftMs(valid, now) - marginMs(lease.ttlMs)
  }

  #scheduleCheck(now: Instant): void {
    // Replacing the timer must not postpone the check after a suspension.
    const endsInMs = wasSuspended({ from: this.#awakeSince, to: now }) ? 0 : this.#endsAtMs - now.monotonicMs
    const delayMs = Math.max(1, now.sinceBootMs === null ? endsInMs : Math.min(endsInMs, suspensionCheckMs))
    this.#checksAtMs = now.monotonicMs + delayMs
    this.#timer?.cancel()
    const check = () => this.#checkDeadlines()
    if (this.#held.size > 0) this.#timer = this.#deps.setTimer(delayMs, check)
    else if (this.#stage !== 'closed') this.#timer = this.#deps.setBackgroundTimer?.(delayMs, check) ?? null
  }

  /**
   * Checks the deadlines. The renewer also detects suspensions, but may not be scheduled first when the machine
   * resumes.
   */
  #checkDeadlines(): void {
    const now = this.#deps.clock.now()
    const wasAsleep = wasSuspended({ from: this.#awakeSince, to: now })
    if (wasAsleep) this.#awakeSince = now
    if (!wasAsleep && now.monotonicMs < this.#endsAtMs) return this.#scheduleCheck(now)
    let endsAtMs = Infinity
    const lastId = this.#lastId
    try {
      for (const id of [...this.#held.keys(), ...this.#expiring.keys()]) {
        const remainingMs = this.#remainingMs(id)
        if (remainingMs > 0) endsAtMs = Math.min(endsAtMs, now.monotonicMs + remainingMs)
      }
      // If a `lost` callback added a lease, the loop may have missed it, so check again at once.
      if (lastId === this.#lastId) this.#endsAtMs = endsAtMs
      else this.#endsAtMs = now.monotonicMs
    } finally {
      // Reschedule even if a `lost` callback threw, so that the other leases are still checked.
      if (!this.#isIdle) this.#scheduleCheck(now)
    }
  }

  #readMessages(): void {
    for (let message = this.#link?.receive(); message !== undefined; message = this.#link?.receive())
      this.#onMessage(message)
  }

  #onMessage(message: FromRenewer): void {
    this.#reconnects = 0
    switch (message.kind) {
      case 'renewed': {
        const now = this.#deps.clock.now()
        for (const renewal of message.leases) {
          const held = this.#find(renewal.id)
          if (held === undefined) continue
          const before = held.valid
          held.valid = laterOf(before, { from: message.sentAt, ms: renewal.validForMs }, now)
          held.lease.renewed?.(renewal, before)
        }
        return
      }
      case 'members':
        this.#members = message.members
        this.onMembers?.(message.members)
        return
      case 'reachability':
        this.onReachability?.(message.failure)
        return
      case 'revoked':
        this.#find(message.id)?.lease.revoked?.(message.reason)
        return
      case 'late':
        this.#reportLate(message.id, message.why)
        return
      case 'lost': {
        const held = this.#find(message.id)
        if (held !== undefined) this.#lose(held, message.why)
        return
      }
    }
  }

  #reportLate(id: number, why: string | null): void {
    const held = this.#held.get(id)
    if (held === undefined) return
    held.late = { valid: held.valid, why }
    const { what, late } = held.lease
    const leftMs = Math.max(0, Math.round(this.#left(held, this.#deps.clock.now())))
    const [name, which] =
      what.kind === 'lock'
        ? [`lock ${what.lock}`, { lock: what.lock }]
        : [`session ${what.session}`, { session: what.session }]
    const message = `${name} will be lost in ${leftMs} ms unless a renewal succeeds: ${why ?? 'no node is responding'}`
    late?.({ kind: 'renewal_late', message, ...which })
  }

  #lose(held: ManagedLease, why: LossReason): void {
    this.#drop(held.id)
    this.#mustEndProcess ||= held.lease.onLost !== 'abort'
    if (held.lease.onLost === 'kill') {
      const delayMs = why.kind === 'deadline' ? leftMs(killTime(held.lease, held.valid), this.#deps.clock.now()) : 0
      held.kill = this.#deps.killAfter?.(Math.max(0, delayMs))
    }
    try {
      held.lease.lost(reasonOf(held.lease, why))
    } finally {
      if (held.lease.onLost === 'exit') this.#deps.exit(lostExitCode)
    }
  }
}

function reasonOf({ what }: Lease, why: LossReason): HoldfastError {
  const named =
    what.kind === 'lock'
      ? { what: `lock ${what.lock}`, lock: what.lock, token: what.token }
      : { what: `session ${what.session}`, session: what.session }
  if (why.kind === 'deadline') {
    const last = why.lastFailure === null ? '' : `; the last attempt failed: ${why.lastFailure}`
    return lockLost({ ...named, why: `no renewal succeeded before its deadline${last}` })
  }
  if (why.kind === 'moved') return lockLost({ ...named, why: 'the endpoints belong to another cluster now' })
  const { code, endedBy } = why
  if (endedBy === null) return lockLost({ ...named, why: `the cluster reports that it has ended (${code})` })
  return lockLost({ ...named, ...howEnded(why, `the cluster reports that it has ended (${code}, ${endedBy})`) })
}
