// Leases as the user's thread sees them. Another thread renews them (renewer.ts), whatever this one is doing. This one
// knows until when each lease is valid, and tells its user when it no longer is. Before it concludes anything it reads
// the other thread's messages, because after a blocked event loop there may be renewals that it has not seen yet.
import { TransientMap } from '../../base/transient.ts'
import type { RenewalHint } from '../calls/calls-connection.ts'
import { laterOf, leftMs, lookEveryMs, marginMs, wasSuspended } from '../shared/clock.ts'
import type { Clock, Instant, Period } from '../shared/clock.ts'
import { howEnded, lockLost } from '../shared/endings.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { FromRenewer, LeaseName, LeaseToRenew, Renewed, ToRenewer, WhyLost } from './renewer-messages.ts'
import type { OnLost, Trouble } from '../shared/types.ts'

/** The exit code of a process that lost a lock taken with `onLost: 'exit'`. */
export const lostExitCode = 75

export interface RenewalOptions {
  /** Read when the first lease is held. */
  readonly endpoints: readonly string[]
  /** The cluster behind the endpoints, if an answer has named it. Read together with them. */
  readonly cluster?: string | null
  /** Go straight to the leader when an answer names it. */
  readonly followLeader: boolean
}

/** Something that was granted for a time and has to be renewed. */
export interface Lease {
  readonly what: LeaseName
  readonly ttlMs: number
  /** Just before sending the request whose answer granted it. */
  readonly sentAt: Instant
  readonly validForMs: number
  /**
   * If this lease replaces one for the same thing: how long that one is valid. The later deadline counts, because a
   * renewal may have been answered since `sentAt`.
   */
  readonly before?: Period | undefined
  readonly onLost: OnLost
  /**
   * Called once: when a node says that the lease is over, or at the latest a margin before the deadline. Never called
   * after `forget`, or before `hold` has returned.
   */
  readonly lost: (reason: HoldfastError) => void
  /** Called when a node says that the lease was revoked, possibly more than once. It is held until its deadline. */
  readonly revoked?: (reason: string | undefined) => void
  /** Called when a session was renewed. `before` is the deadline that it had until then. */
  readonly renewed?: (renewal: Renewed, before: Period) => void
  /** Called when less than a third of its TTL is left and its renewals fail. */
  readonly late?: (trouble: Trouble) => void
}

export interface LeaseHandle {
  /**
   * Time until the lease counts as lost; 0 if it does, and `lost` has been called then. Only looks at a clock; sends
   * nothing.
   */
  remainingMs(): number
  /** The deadline, from the newest renewal that was answered. */
  valid(): Period
  /** Stops renewing the lease. Nothing happens at its deadline. */
  forget(): void
  /**
   * Stops renewing the lease, which is then lost at its deadline with all that `onLost` asks for, even if the manager
   * has been closed by then. It does not keep the process alive.
   */
  letRunOut(): void
}

export interface LeaseManager {
  hold(lease: Lease): LeaseHandle
  /** The endpoints belong to another cluster now: everything that is held is lost. */
  moveTo(cluster: string): void
  /** Renews the leases that the hint names without waiting until they are due. */
  hint(hint: RenewalHint): void
  /** Forgets everything but the leases that are to run out. */
  close(): Promise<void>
}

/** The link to the renewer. */
export interface RenewerLink {
  post(message: ToRenewer): void
  /** The next message that `received` has not been given yet; undefined if there is none. */
  receive(): FromRenewer | undefined
  close(): Promise<void>
}

export interface LinkEvents {
  received(message: FromRenewer): void
  /** The renewer is gone. */
  broke(): void
}

export interface LeaseManagerParts {
  readonly clock: Clock
  /** A set timer keeps the process alive, so the process lives as long as anything is held. */
  setTimer(delayMs: number, fire: () => void): { cancel(): void }
  connect(events: LinkEvents): RenewerLink
  /** Ends the process in an orderly way, with its exit handlers. */
  exit(code: number): void
}

interface ManagedLease {
  readonly id: number
  readonly lease: Lease
  /** The deadline, from the newest renewal that was answered. */
  valid: Period
  /** Why its renewals were last said to be late, and for which deadline: this thread may notice the loss first. */
  late?: { readonly valid: Period; readonly why: string | null }
}

/** The pause before the renewer is restarted doubles until it says something, in case it breaks as soon as it starts. */
const reconnectAfterMs = { first: 100, max: 10_000 }

export class RenewingLeaseManager implements LeaseManager {
  readonly #parts: LeaseManagerParts
  /** Null until something is held, and while there is no renewer. */
  #link: RenewerLink | null = null
  readonly #held = new TransientMap<number, ManagedLease>()
  /** The renewer watches their deadlines, so no timer here has to. */
  readonly #runningOut = new Map<number, ManagedLease>()
  #lastId = 0
  /**
   * One timer for all leases, set while anything is held. One per lease would take a fifth of what a short lock costs
   * the client.
   */
  #timer: { cancel(): void } | null = null
  /**
   * When the timer fires, and the earliest time at which a lease may be over. Both are on the monotonic clock, so they
   * are only right if the machine has not been suspended since `#awakeSince`.
   */
  #looksAtMs = 0
  #endsAtMs = Infinity
  #awakeSince: Instant
  #reconnectAfterMs = reconnectAfterMs.first
  #stage: 'idle' | 'connected' | 'broken' | 'closed' = 'idle'
  #isClosing = false
  /** A lease is lost that ends the process. */
  #isDoomed = false

  constructor(parts: LeaseManagerParts) {
    this.#parts = parts
    this.#awakeSince = parts.clock.now()
  }

  hold(lease: Lease): LeaseHandle {
    const { sentAt, validForMs, before } = lease
    const id = ++this.#lastId
    const now = this.#parts.clock.now()
    const granted = { from: sentAt, ms: validForMs }
    const valid = before === undefined ? granted : laterOf(granted, before, now)
    const held: ManagedLease = { id, lease, valid }
    if (this.#stage === 'idle') this.#connect()
    this.#held.set(id, held)
    this.#keep(held)
    const isFirst = this.#held.size === 1
    if (isFirst) this.#awakeSince = now
    this.#endsAtMs = Math.min(this.#endsAtMs, now.monotonicMs + this.#left(held, now))
    if (isFirst || this.#endsAtMs < this.#looksAtMs) this.#lookInTime(now)
    return {
      remainingMs: () => this.#remainingMs(id),
      valid: () => {
        this.#readMessages()
        return held.valid
      },
      forget: () => this.#forget(id),
      letRunOut: () => this.#letRunOut(held),
    }
  }

  moveTo(cluster: string): void {
    this.#link?.post({ kind: 'moved', cluster })
    for (const held of [...this.#held.values(), ...this.#runningOut.values()])
      if (this.#find(held.id) === held) this.#lose(held, { kind: 'moved' })
  }

  hint(hint: RenewalHint): void {
    if (this.#held.size > 0) this.#link?.post({ kind: 'hint', hint })
  }

  async close(): Promise<void> {
    for (const id of this.#held.keys()) this.#forget(id)
    this.#isClosing = true
    await this.#closeLink()
  }

  /** The renewer stays for as long as it may have to end the process. */
  async #closeLink(): Promise<void> {
    if (this.#isDoomed) return
    for (const { lease } of this.#runningOut.values()) if (lease.onLost !== 'abort') return
    const link = this.#link
    this.#stage = 'closed'
    this.#link = null
    await link?.close()
  }

  #connect(): void {
    this.#stage = 'connected'
    this.#link = this.#parts.connect({ received: (message) => this.#hear(message), broke: () => this.#reconnect() })
    for (const held of this.#held.values()) this.#keep(held)
    for (const held of this.#runningOut.values()) {
      this.#keep(held)
      this.#link.post({ kind: 'runOut', id: held.id })
    }
  }

  /** The next renewer is told of everything that is still held, with the deadlines known here. */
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
    this.#parts.setTimer(this.#reconnectAfterMs, begin)
    this.#reconnectAfterMs = Math.min(2 * this.#reconnectAfterMs, reconnectAfterMs.max)
  }

  get #isIdle(): boolean {
    return this.#held.size === 0 && this.#runningOut.size === 0
  }

  #keep({ id, lease: { what, ttlMs, onLost }, valid }: ManagedLease): void {
    const lease: LeaseToRenew = { id, what, ttlMs, valid, onLost }
    this.#link?.post({ kind: 'hold', lease })
  }

  #remainingMs(id: number): number {
    this.#readMessages()
    const held = this.#find(id)
    if (held === undefined) return 0
    const remainingMs = this.#left(held, this.#parts.clock.now())
    if (remainingMs > 0) return remainingMs
    this.#link?.post({ kind: 'givenUp', id })
    this.#lose(held, { kind: 'deadline', lastFailure: held.late?.valid === held.valid ? held.late.why : null })
    return 0
  }

  #forget(id: number): void {
    this.#drop(id)
    // Also for a lost lease, whose `onLost` action would otherwise still happen.
    this.#link?.post({ kind: 'forget', id })
    if (this.#isClosing && this.#held.size === 0) void this.#closeLink()
  }

  #letRunOut(held: ManagedLease): void {
    if (!this.#held.has(held.id)) return
    this.#drop(held.id)
    this.#runningOut.set(held.id, held)
    this.#link?.post({ kind: 'runOut', id: held.id })
  }

  #find(id: number): ManagedLease | undefined {
    return this.#held.get(id) ?? this.#runningOut.get(id)
  }

  #drop(id: number): void {
    this.#runningOut.delete(id)
    this.#held.delete(id)
    if (this.#held.size > 0) return
    this.#timer?.cancel()
    this.#endsAtMs = Infinity
  }

  #left({ valid, lease }: ManagedLease, now: Instant): number {
    return leftMs(valid, now) - marginMs(lease.ttlMs)
  }

  #lookInTime(now: Instant): void {
    const endsInMs = this.#endsAtMs - now.monotonicMs
    const delayMs = Math.max(1, now.sinceBootMs === null ? endsInMs : Math.min(endsInMs, lookEveryMs))
    this.#looksAtMs = now.monotonicMs + delayMs
    this.#timer?.cancel()
    this.#timer = this.#parts.setTimer(delayMs, () => this.#look())
  }

  /** The other thread also looks for a suspension, but it may not be scheduled first when the machine wakes up. */
  #look(): void {
    const now = this.#parts.clock.now()
    const wasAsleep = wasSuspended({ from: this.#awakeSince, to: now })
    if (wasAsleep) this.#awakeSince = now
    if (!wasAsleep && now.monotonicMs < this.#endsAtMs) return this.#lookInTime(now)
    let endsAtMs = Infinity
    const lastId = this.#lastId
    try {
      for (const id of this.#held.keys()) {
        const remainingMs = this.#remainingMs(id)
        if (remainingMs > 0) endsAtMs = Math.min(endsAtMs, now.monotonicMs + remainingMs)
      }
      // A lease that a `lost` callback has added was not looked at.
      if (lastId === this.#lastId) this.#endsAtMs = endsAtMs
      else this.#endsAtMs = now.monotonicMs
    } finally {
      // A `lost` callback may throw. The other leases are then looked at soon all the same.
      if (this.#held.size > 0) this.#lookInTime(now)
    }
  }

  #readMessages(): void {
    for (let message = this.#link?.receive(); message !== undefined; message = this.#link?.receive())
      this.#hear(message)
  }

  #hear(message: FromRenewer): void {
    this.#reconnectAfterMs = reconnectAfterMs.first
    switch (message.kind) {
      case 'renewed': {
        const now = this.#parts.clock.now()
        for (const renewal of message.leases) {
          const held = this.#find(renewal.id)
          if (held === undefined) continue
          const before = held.valid
          held.valid = laterOf(before, { from: message.sentAt, ms: renewal.validForMs }, now)
          held.lease.renewed?.(renewal, before)
        }
        return
      }
      case 'revoked':
        this.#find(message.id)?.lease.revoked?.(message.reason)
        return
      case 'late':
        this.#tellLate(message.id, message.why)
        return
      case 'lost': {
        const held = this.#find(message.id)
        if (held !== undefined) this.#lose(held, message.why)
        return
      }
    }
  }

  #tellLate(id: number, why: string | null): void {
    const held = this.#held.get(id)
    if (held === undefined) return
    held.late = { valid: held.valid, why }
    const { what, late } = held.lease
    const leftMs = Math.max(0, Math.round(this.#left(held, this.#parts.clock.now())))
    const [name, which] =
      what.kind === 'lock'
        ? [`lock ${what.lock}`, { lock: what.lock }]
        : [`session ${what.session}`, { session: what.session }]
    const message = `${name} will be lost in ${leftMs} ms unless a renewal succeeds: ${why ?? 'no node answers'}`
    late?.({ kind: 'renewal_late', message, ...which })
  }

  #lose(held: ManagedLease, why: WhyLost): void {
    this.#drop(held.id)
    this.#isDoomed ||= held.lease.onLost !== 'abort'
    try {
      held.lease.lost(reasonOf(held.lease, why))
    } finally {
      if (held.lease.onLost === 'exit') this.#parts.exit(lostExitCode)
    }
  }
}

function reasonOf({ what }: Lease, why: WhyLost): HoldfastError {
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
