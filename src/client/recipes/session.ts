// Sessions, which keep many locks alive with one renewal. Losing a session loses all its locks, and ending it cancels
// the calls that wait in it. The client also opens a dedicated session for each long wait, which ends with its lock.
import type { GrantInfo, HeldLocks, LockKeeper, Validity } from '../leases/lock.ts'
import { aborted, closed, hasSessionEnded, HoldfastError, lockLost, revoked, sessionEnded } from '../types/errors.ts'
import {
  hasUsableValidity,
  holdEach,
  isMaxHoldSpent,
  lateGrantError,
  sendAcquire,
  tryWithBackoff,
  WaitBudget,
  waitDefaultMs,
} from '../leases/acquire.ts'
import type { LeaseSubject } from '../types/errors.ts'
import type {
  AcquireAllOptions,
  AcquireOptions,
  ClientLock,
  ClientWork,
  CloseResult,
  GroupWork,
  InSession,
  LeadOptions,
  LockGroup,
  LockSession,
  NameTuple,
  OnLost,
  SessionOptions,
  TryAcquireOptions,
  TupleWork,
  WithLockOptions,
} from '../types/locks.ts'
import { checkCall, checkOptions, checkOptionsAfter, workAndOptions } from '../settings/option-table.ts'
import { listenTo, settlesWithin, Stopper, whenAborted } from '../runtime/stop-signal.ts'
import type { ClientContext, EndOptions, OpenResource } from '../leases/context.ts'
import { HeldLease } from '../leases/held-lease.ts'
import type { LeaseEnd, LeaseEvents } from '../leases/held-lease.ts'
import type { Lease, LeaseHandle } from '../leases/renewal/lease-manager.ts'
import { HeldGroup } from '../leases/group.ts'
import { graceOf, graceTimersOf, HolderWait } from '../leases/holder-wait.ts'
import { awaitFromInside } from '../leases/inside-close.ts'
import { lead } from './lead.ts'
import { HeldLock } from '../leases/lock.ts'
import { lostReleaseMs, releaseLost } from '../leases/lost-release.ts'
import { callingWork } from '../leases/running-work.ts'
import type { RunningWork } from '../leases/running-work.ts'
import { Scope } from '../leases/scope.ts'
import type { CallerSignal, Nested } from '../leases/scope.ts'
import { TakenLocks } from '../leases/taken-locks.ts'
import type { InternalAcquireOptions } from '../leases/acquire.ts'
import { renewDedicated, validAfterWait, WaitingLease } from '../leases/waiting-lease.ts'
import type { WaitingLeaseDeps } from '../leases/waiting-lease.ts'
import { checkLockNames, ttlWithin, withHoldingDefaults } from '../settings/lock-options.ts'
import { runUnderLock, runUnderLocks } from './with-lock.ts'
import type { WorkContext } from './with-lock.ts'

interface SessionSettings {
  readonly id: string
  /** The cluster that issued the ID, which every call about the session names. */
  readonly cluster: string | null
  readonly ttlMs: number
  readonly onLost: OnLost
  /** Whether the session exists for a single lock. If either is lost, so is the other. */
  readonly isDedicated: boolean
  /** Whether the session has no use until its first grant, so that a missed deadline is no loss (waiting-lease.ts). */
  readonly startsWaiting: boolean
  readonly lockDefaults: Pick<SessionOptions, 'owner' | 'maxHoldMs' | 'lockDelayMs'>
}

interface SessionClose {
  readonly wait: HolderWait
  readonly result: Promise<CloseResult>
}

export class HeldSession extends HeldLease implements LockSession, OpenResource {
  readonly what = 'session'
  readonly id: string
  readonly ttlMs: number
  readonly #cluster: string | null
  readonly #context: ClientContext
  readonly #scope = new Scope()
  readonly #locks = new Set<HeldLock>()
  /** The work in the session and under its locks, also under those that have ended. */
  readonly #runningWork = new Set<RunningWork>()
  /** The work of `withLock`, `withLocks`, `lead` and `runInSession`, which must end before the session is closed. */
  readonly #work = new Set<OpenResource>()
  readonly #isDedicated: boolean
  readonly #lossAction: OnLost
  readonly #lockDefaults: SessionSettings['lockDefaults']
  readonly #taken: TakenLocks
  /** Whether the session was opened with `startsWaiting`, and has had no grant yet. */
  #isWaiting: boolean
  #hasLostMember = false
  /** The close that is waiting for running work. */
  #closing: SessionClose | null = null
  /** Aborts when a close has ended, whether or not the cluster confirmed it. */
  readonly #closeEnded = new Stopper()
  #closed: Promise<CloseResult> | null = null
  #lostRelease: Promise<void> | null = null
  #isLostReleased = false
  readonly #closedError = (): HoldfastError => closed(`session ${this.id}`)

  /**
   * Opens a session, and calls `onOpened` before resolving. Rejects with `lock_lost` if every response arrived too late
   * to be used.
   */
  static open(
    context: ClientContext,
    options: Nested<SessionOptions> & Partial<Pick<SessionSettings, 'isDedicated' | 'startsWaiting'>>,
    onOpened: (session: HeldSession) => void = () => {},
  ): Promise<HeldSession> {
    const { operations, resources, options: defaults } = context
    const { owner = defaults.owner, maxHoldMs, lockDelayMs } = withHoldingDefaults(options, defaults)
    const lockDefaults = { owner, maxHoldMs, lockDelayMs }
    const { ttlMs = defaults.ttlMs, onLost = defaults.onLost, name = owner, metadata, timeoutMs } = options
    const { isDedicated = false, startsWaiting = isDedicated } = options
    const wait = new WaitBudget(context, { ...options, waitMs: 0 })
    return context.scope.run(options.signal, async (signal) => {
      for (;;) {
        const opened = await operations
          .openSession({ ttlMs, name, metadata, signal, timeoutMs })
          .catch((error: unknown) => {
            if (!hasSessionEnded(error) || signal.aborted || wait.isExhausted) throw error
          })
        // An earlier attempt opened a session, but its response was lost and the session has since ended. Open a new
        // one.
        if (opened === undefined) continue
        const { session: id, cluster } = opened
        if (!signal.aborted && hasUsableValidity(context, opened)) {
          const settings = { id, cluster, ttlMs, onLost, isDedicated, startsWaiting, lockDefaults }
          const session = new HeldSession(context, settings, opened)
          onOpened(session)
          return session
        }
        const close = (end: EndOptions): Promise<void> => operations.closeSession({ ...end, session: id, cluster })
        resources.endInBackground({ what: 'session', name: id, ttlMs }, close)
        if (signal.aborted || wait.isExhausted) {
          throw lockLost({
            what: `session ${id}`,
            why: 'the response arrived so late that the session may have expired',
            session: id,
          })
        }
      }
    })
  }

  private constructor(context: ClientContext, settings: SessionSettings, validity: Validity) {
    super()
    const { id, cluster, isDedicated, startsWaiting, onLost } = settings
    this.id = id
    this.#cluster = cluster
    this.ttlMs = settings.ttlMs
    this.#isDedicated = isDedicated
    this.#isWaiting = startsWaiting
    this.#context = context
    this.#lossAction = onLost
    this.#lockDefaults = settings.lockDefaults
    const lose = (reason: HoldfastError): void => {
      this.letExpire()
      this.lose(reason)
    }
    this.#taken = new TakenLocks(context, { session: id, cluster, locks: this.#locks, scope: this.#scope, lose })
    this.renewBy((events) => (startsWaiting ? this.#wait(events, validity) : this.#hold(events, { validity, onLost })))
  }

  get name(): string {
    return this.id
  }

  get sessionWork(): Set<RunningWork> {
    return this.#runningWork
  }

  protected get subject(): LeaseSubject {
    return { what: `session ${this.id}`, session: this.id }
  }

  async acquire(name: string, options: InSession<AcquireOptions> = {}): Promise<ClientLock> {
    checkCall('session.acquire', name, options)
    return this.take(name, options)
  }

  async tryAcquire(name: string, options: InSession<TryAcquireOptions> = {}): Promise<ClientLock | null> {
    checkCall('session.tryAcquire', name, options)
    return tryWithBackoff({ ...this.#context, scope: this.#scope }, options, (requestedAt) =>
      this.take(name, { ...options, waitMs: 0, requestedAt }),
    )
  }

  async acquireAll(names: readonly string[], options: InSession<AcquireAllOptions> = {}): Promise<LockGroup> {
    checkOptions('session.acquireAll', options)
    return this.#takeAll(names, options)
  }

  async withLock<Result>(
    name: string,
    first: ClientWork<Result> | InSession<WithLockOptions>,
    second: ClientWork<Result> | InSession<WithLockOptions> = {},
  ): Promise<Result> {
    const { work, options } = workAndOptions(first, second)
    checkCall('session.withLock', name, options)
    const lock = await this.take(name, options)
    const request = { method: 'session.withLock', name, work, options: { signal: options.signal } } as const
    return runUnderLock(this.#workContext(), lock, request)
  }

  withLocks<Result, Names extends NameTuple>(
    names: Names,
    first: TupleWork<Result, Names> | InSession<AcquireAllOptions>,
    second?: TupleWork<Result, Names> | InSession<AcquireAllOptions>,
  ): Promise<Result>
  withLocks<Result>(
    names: readonly string[],
    first: GroupWork<Result> | InSession<AcquireAllOptions>,
    second?: GroupWork<Result> | InSession<AcquireAllOptions>,
  ): Promise<Result>
  async withLocks<Result>(
    names: readonly string[],
    first: GroupWork<Result> | InSession<AcquireAllOptions>,
    second: GroupWork<Result> | InSession<AcquireAllOptions> = {},
  ): Promise<Result> {
    const { work, options } = workAndOptions(first, second)
    checkOptions('session.withLocks', options)
    const group = await this.#takeAll(names, options)
    return runUnderLocks(this.#workContext(), group, work, { signal: options.signal })
  }

  async lead(
    name: string,
    first: ClientWork<unknown> | InSession<LeadOptions>,
    second: ClientWork<unknown> | InSession<LeadOptions> = {},
  ): Promise<void> {
    const { work, options } = workAndOptions(first, second)
    checkCall('session.lead', name, options)
    this.#scope.throwIfEnded()
    await lead(this.#workContext(), { name, options, work }, (lock, waiting) => this.take(lock, waiting))
    // The campaign stops in the same way whether the session was closed or lost.
    if (this.loss !== null || this.revocation !== null || this.#hasLostMember) this.#scope.throwIfEnded()
  }

  /** Work in the session ends with it, and closing the session waits for that work. */
  #workContext(): WorkContext & Pick<ClientContext, 'closing'> {
    return { ...this.#context, scope: this.#scope, resources: this.workResources }
  }

  /** Registers the work that a close of the session must wait for. */
  get workResources(): WorkContext['resources'] {
    return { add: (running) => this.#work.add(running), remove: (ended) => this.#work.delete(ended) }
  }

  /** Tells all holders to stop and cancels the session's calls, unless that has happened. Everything remains held. */
  stop(reason: HoldfastError): void {
    if (!this.#scope.hasEnded) this.#interrupt(() => reason)
  }

  /** Like `stop`, for the loss of the member lock. Calls and campaigns end as if the session had been lost. */
  stopWithoutMember(member: string, loss: HoldfastError): void {
    if (this.#scope.hasEnded) return
    this.#hasLostMember = true
    this.#scope.end(() => sessionEnded(this.id, loss))
    this.interrupt(loss)
    for (const lock of this.#locks) {
      const message = `lock ${lock.name} must be released: its session has lost the member lock ${member}`
      const details = { lock: lock.name, token: lock.token, session: this.id }
      lock.interrupt(new HoldfastError('lock_lost', message, { details, cause: loss }))
    }
  }

  /** Lists the tokens that the session holds, according to the cluster. */
  readTokens(options: EndOptions): Promise<readonly number[]> {
    return this.#context.operations.sessionTokens(this.id, { ...options, cluster: this.#cluster })
  }

  /** Like `acquire`, but returns the internal lock class. */
  take(name: string, options: Nested<InternalAcquireOptions>): Promise<HeldLock> {
    return this.#take(name, options, ([lock]) => lock)
  }

  #takeAll(names: readonly string[], options: InSession<AcquireAllOptions>): Promise<HeldGroup> {
    const [name, others] = checkLockNames(names)
    return this.#take(name, { ...options, others }, (locks) => new HeldGroup(this.#context, locks, this.id))
  }

  #take<Taken>(
    name: string,
    given: Nested<InternalAcquireOptions>,
    handOver: (locks: HeldLocks) => Taken,
  ): Promise<Taken> {
    const options = withHoldingDefaults(given, this.#lockDefaults)
    const { waitMs = waitDefaultMs, timeoutMs } = options
    const { id: session, ttlMs } = this
    const context = this.#context
    const { requestedAt = context.environment.clock.now() } = options
    const cluster = this.#cluster
    const onLost = this.#isDedicated ? (options.onLost ?? context.options.onLost) : this.#lossAction
    const withinMs = ttlWithin(ttlMs, options)
    const lostBefore = this.#taken.count
    return this.#scope.run(options.signal, async (signal) => {
      const isSessionOpen = () => !this.#scope.hasEnded
      const request = {
        lock: name,
        session,
        cluster,
        isSessionOpen,
        waitMs,
        signal,
        sessionOwner: this.#lockDefaults.owner,
      }
      const granted = await sendAcquire(context, options, request)
      const validity = this.#isWaiting
        ? await validAfterWait(context, { session, cluster, ttlMs, granted, known: this.valid, signal, timeoutMs })
        : granted
      // Call `remainingMs` first, because it processes the renewals that have arrived.
      const isOver = this.remainingMs() === 0 || signal.aborted || isMaxHoldSpent(context, granted, withinMs)
      const loss = this.#taken.lossOf([{ lock: name, token: granted.token }, ...granted.others])
      if (validity === null || isOver || loss !== null) {
        const release = (end: EndOptions) => context.operations.releaseUnused({ ...end, lock: name, granted, session })
        context.resources.endInBackground({ what: 'lock', name, ttlMs }, release, isSessionOpen)
        throw loss ?? lateGrantError(name, granted.token)
      }
      const hold = (grant: GrantInfo): HeldLock => {
        const held = new HeldLock(context, grant, validity, this.#keeper(onLost))
        this.#locks.add(held)
        if (this.#isDedicated) context.resources.add(held)
        this.#taken.watch(held, onLost)
        return held
      }
      this.#taken.grantedSince(lostBefore)
      return handOver(holdEach(name, granted, { ttlMs, withinMs, onLost, requestedAt }, hold))
    })
  }

  close<Result extends CloseResult | void = CloseResult>(options?: EndOptions): Promise<Result>
  close(options: EndOptions = {}): Promise<CloseResult> {
    const { signal, timeoutMs } = { ...options }
    return checkOptionsAfter(this.#close({ signal, timeoutMs }), 'session.close', options)
  }

  get closed(): Promise<CloseResult> {
    return (this.#closed ??= this.#awaitClose())
  }

  /** Closes a session that has no work of its own. A lost session is left alone, because its holders may still work. */
  async closeBecause(why: () => HoldfastError, options: EndOptions): Promise<void> {
    if (!this.#context.resources.closed.aborted) return this.#closeNow(why, options)
    // A closed client has left the session to expire, and sends nothing more.
    for (const lock of this.#locks) lock.abandon()
    this.abandon()
  }

  beginClose(reason: HoldfastError): void {
    this.#scope.end(() => reason)
    this.interrupt(reason)
  }

  /** A closing client has already waited for the holders. A lock that is still held leaves the session to expire. */
  async end(reason: HoldfastError, options: EndOptions): Promise<void> {
    await Promise.all([...this.#work].map((work) => work.end(reason, options)))
    if ([...this.#locks].some((lock) => lock.remainingMs() > 0)) throw reason
    await this.#closeNow(() => reason, options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /**
   * Closes a lost session in the cluster, waiting through any outage. Cluster time stops without a quorum, so the session
   * could otherwise block its locks for another TTL afterward. All work under its locks must have ended.
   */
  async closeLost(signal: CallerSignal | undefined): Promise<void> {
    if (this.loss === null) return
    try {
      await this.#context.scope.run(signal, (signal) => this.#sendClose({ signal, timeoutMs: Infinity }))
      this.#isLostReleased = true
    } catch {
      // The session expires instead.
    }
  }

  /** Resolves when all work in the session except `outer` has returned, however long that takes, and has ended its locks. */
  async whenInnerWorkEnded(outer: RunningWork): Promise<void> {
    const inner = [...this.#runningWork].filter((work) => work !== outer)
    await Promise.all(inner.map((each) => each.whenReturned()))
    const locks = [...this.#work].filter(({ what }) => what === 'lock')
    await Promise.allSettled(locks.map((work) => work.end(this.#closedError(), {})))
  }

  /** Like `close`, for a caller that has already waited for all work. */
  async closeWithoutWaiting(): Promise<void> {
    await this.#finishClose({})
  }

  /** Closes a session whose work has ended, waiting through any outage. If that fails, the session expires. */
  async closeThroughOutage(signal: CallerSignal): Promise<void> {
    if (this.loss !== null) await this.closeLost(signal)
    else await this.closeBecause(this.#closedError, { signal, timeoutMs: Infinity }).catch(() => {})
    this.#closeEnded.stop()
  }

  closeInBackground(): void {
    const { resources } = this.#context
    // The entry for the background request takes over from the session's own, so that `close` lists it only once.
    resources.endInBackground(this, (options) =>
      this.closeBecause(this.#closedError, options).finally(() => resources.remove(this)),
    )
  }

  protected onEnd(end: LeaseEnd): void {
    const { resources } = this.#context
    if (end.kind === 'unconfirmed') return resources.markUnconfirmed(this)
    resources.remove(this)
    if (end.kind !== 'lost') return this.#scope.end(this.#closedError)
    this.#scope.end(() => sessionEnded(this.id, end.reason))
    for (const lock of this.#locks) {
      const { name, token } = lock
      const why = `its session ${this.id} was lost`
      lock.lose(lockLost({ what: `lock ${name}`, why, lock: name, token, session: this.id, cause: end.reason }))
    }
  }

  /** Closing releases all locks, so it waits for running work. If the wait is cut short, the session expires instead. */
  async #close(options: EndOptions): Promise<CloseResult> {
    const { environment, resources } = this.#context
    if (this.#work.size === 0 || resources.closed.aborted) return this.#finishClose(options)
    this.#interrupt(this.#closedError)
    const { wait, result } = (this.#closing ??= this.#closeAfterWork(options))
    const callers = callingWork().filter((work) => this.#runningWork.has(work))
    const limited = wait.limit(result, options, callers)
    if (callers.length === 0) return limited
    wait.silence()
    return awaitFromInside(environment, {
      ...options,
      subject: `session ${this.id}`,
      callers,
      // Work does not await this call, so a rejection would be unhandled.
      closed: limited.catch(() => this.#closeResult()),
      listHeld: () => [...this.#locks, this].map(({ what, name }) => ({ what, name })),
    })
  }

  #closeAfterWork(options: EndOptions): SessionClose {
    const { environment, options: defaults } = this.#context
    const wait = new HolderWait(environment)
    const result = wait
      .awaitHolders({ work: [...this.#runningWork], locks: [] }, graceOf(options.timeoutMs, defaults))
      .then(() => this.#closeAfterReleases(options))
      .finally(() => (this.#closing = null))
    return { wait, result }
  }

  async #closeAfterReleases(options: EndOptions): Promise<CloseResult> {
    const ends = await Promise.allSettled([...this.#work].map((work) => work.end(this.#closedError(), options)))
    if (ends.every(({ status }) => status === 'fulfilled')) return this.#finishClose(options)
    this.letExpire()
    this.#context.resources.markUnconfirmed(this)
    this.#closeEnded.stop()
    if (options.signal?.aborted === true) throw aborted(options.signal)
    const message = `session ${this.id} is left to expire, because a withLock call in it did not end within timeoutMs`
    throw new HoldfastError('closed', message, { details: { session: this.id } })
  }

  async #finishClose(options: EndOptions): Promise<CloseResult> {
    try {
      await (this.loss === null ? this.closeBecause(this.#closedError, options) : this.#releaseLost(options))
      return this.#closeResult()
    } finally {
      this.#closeEnded.stop()
    }
  }

  /**
   * Frees the locks of a lost session once all its work has returned, even work that the close has given up. The caller
   * waits for only the first call, because the outage may last.
   */
  async #releaseLost({ signal, timeoutMs = Infinity }: EndOptions): Promise<void> {
    const context = this.#context
    this.#lostRelease ??= Promise.all([...this.#runningWork].map((work) => work.whenReturned())).then(async () => {
      this.#isLostReleased = await releaseLost(context, Infinity, (options) => this.#sendClose(options))
    })
    const delayMs = Math.min(timeoutMs, lostReleaseMs)
    await settlesWithin(graceTimersOf(context.environment), this.#lostRelease, { delayMs, signal })
  }

  async #awaitClose(): Promise<CloseResult> {
    const { closed: clientClosed } = this.#context.resources
    const leave = listenTo(clientClosed, () => this.#closeEnded.stop())
    if (!clientClosed.aborted) await whenAborted(this.#closeEnded)
    leave()
    return this.#closeResult()
  }

  #closeResult(): CloseResult {
    const isReleased = this.state === 'released' || this.#isLostReleased
    return { unconfirmed: isReleased ? [] : [{ what: 'session', name: this.id }] }
  }

  #closeNow(why: () => HoldfastError, options: EndOptions): Promise<void> {
    // The signals abort before any request is sent.
    if (this.state === 'held') this.#interrupt(why)
    return this.endBy(() => {
      // Abandon the locks, which stops them from consulting the session and mistaking its end for a loss.
      for (const lock of this.#locks) lock.abandon()
      return this.#sendClose(options)
    })
  }

  /** A session has ended with its cluster, and closing an ended session succeeds. */
  async #sendClose(options: EndOptions): Promise<void> {
    try {
      await this.#context.operations.closeSession({ ...options, session: this.id, cluster: this.#cluster })
    } catch (error) {
      if (!hasSessionEnded(error)) throw error
    }
  }

  /** Cancels the session's calls and aborts all its signals. The session and its locks remain held. */
  #interrupt(why: () => HoldfastError): void {
    this.#scope.end(why)
    this.interrupt(why())
    for (const lock of this.#locks) lock.interrupt(why())
  }

  #hold(
    events: LeaseEvents,
    {
      validity,
      onLost,
      late = this.#context.options.onTrouble,
    }: Pick<Lease, 'onLost' | 'late'> & { validity: Validity },
  ): LeaseHandle {
    const { sentAt, validForMs, before } = validity
    const { id: session, ttlMs } = this
    return this.#context.leases.hold({
      what: { kind: 'session', session },
      ttlMs,
      sentAt,
      validForMs,
      before,
      onLost,
      late,
      lost: events.lost,
      renewed: (renewal, until) => this.#taken.renewed(renewal, { before: until, onLost }),
      revoked: (reason) => {
        // A revoked session and its locks remain valid until the current deadline, but it accepts no new requests.
        this.#scope.end(() => sessionEnded(session, revoked({ what: `session ${session}`, session }, reason)))
        for (const lock of this.#locks) lock.revoke(reason)
        events.revoked(reason)
      },
    })
  }

  #wait(events: LeaseEvents, validity: Validity): LeaseHandle {
    const { environment } = this.#context
    const deps: WaitingLeaseDeps = {
      environment,
      // No lock is held yet, so late renewals are not reported.
      hold: (mayBeLost, newest) =>
        this.#hold({ ...events, lost: mayBeLost }, { validity: newest, onLost: 'abort', late: () => {} }),
      renew: (signal) => renewDedicated(this.#context, { session: this.id, cluster: this.#cluster, signal }),
      lost: events.lost,
    }
    return new WaitingLease(deps, validity)
  }

  #keeper(onLost: OnLost): LockKeeper {
    return {
      session: this.id,
      sessionWork: this.#runningWork,
      hold: (_, granted) => {
        // From the first grant on, losing the session triggers the lock's `onLost`.
        if (this.#isWaiting)
          this.renewBy((events, before) => this.#hold(events, { validity: { ...granted, before }, onLost }))
        this.#isWaiting = false
        return {
          remainingMs: () => this.remainingMs(),
          valid: () => this.valid,
          forget: () => {},
          letExpire: () => this.letExpire(),
        }
      },
      isAlive: () => !this.#scope.hasEnded,
      orClosed: (error) => {
        const isClosed = this.state === 'ending' || this.state === 'released'
        return isClosed ? this.closeBecause(this.#closedError, {}) : Promise.reject(error)
      },
      onEnd: (lock, end) => {
        this.#locks.delete(lock)
        if (this.#isDedicated && this.state === 'held') this.#endWithLock(end)
      },
    }
  }

  /**
   * Closes a dedicated session if its lock has ended in the cluster too. Closing would otherwise release the lock early,
   * skip its lock delay, or make a retry of its release fail with `session_ended`.
   */
  #endWithLock(end: LeaseEnd): void {
    const endedBy = end.kind === 'lost' && end.reason.code === 'lock_lost' ? end.reason.details.endedBy : undefined
    const isGone = end.kind === 'released' || (end.kind === 'lost' && endedBy !== 'max_hold' && endedBy !== 'revoked')
    if (isGone) this.closeInBackground()
    else this.abandon()
  }
}
