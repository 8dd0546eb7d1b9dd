// Acquires or adopts a lock without a session, and provides the steps that acquires in a session share.
//
// A grant is returned only if it is certainly still held and the caller still wants it. Its validity counts from when
// the request was sent, so after a long wait a fresh grant may look expired; a renewal settles that. An unusable grant
// is released, so that it is not left without a holder, and the acquire is retried while time remains.
import { channels, trace } from '../runtime/channels.ts'
import { retry } from '../runtime/backoff.ts'
import { HoldfastError, isHoldfastError, lockLost } from '../types/errors.ts'
import type { Nested } from './scope.ts'
import type { AcquireOptions, AdoptOptions, OnLost, TryAcquireOptions } from '../types/locks.ts'
import { elapsedMs, marginMs } from '../runtime/clock.ts'
import type { Instant } from '../runtime/clock.ts'
import type { ClientContext } from './context.ts'
import { HeldGroup } from './group.ts'
import type { LeaseEvents } from './held-lease.ts'
import type { LeaseHandle } from './renewal/lease-manager.ts'
import { HeldLock } from './lock.ts'
import { heldRunIn, ttlWithin, withHoldingDefaults } from '../settings/lock-options.ts'
import type { GrantInfo, HeldLocks, LockKeeper, Validity } from './lock.ts'
import type { LockGrant, OperationOptions } from '../calls/operations.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { AcquireRequest } from '../calls/acquisition.ts'

export const waitDefaultMs = 60_000

/** The options of `acquire`, plus the other locks of `acquireAll`. */
export interface InternalAcquireOptions extends AcquireOptions, Pick<AcquireRequest, 'others'> {
  /** The caller's `waitMs`, if `waitMs` is only what remains of it. */
  readonly totalWaitMs?: number | undefined
  /** When the application asked for the lock, if that was before this acquire. */
  readonly requestedAt?: Instant | undefined
}

/** Tracks how much of `waitMs` remains across the retries of one acquire. */
export class WaitBudget {
  readonly beganAt: Instant
  readonly #context: ClientContext
  readonly #waitMs: number
  readonly #limitMs: number

  constructor(
    context: ClientContext,
    { waitMs = waitDefaultMs, timeoutMs = context.options.timeoutMs }: Pick<AcquireOptions, 'waitMs' | 'timeoutMs'>,
  ) {
    this.#context = context
    this.beganAt = context.environment.clock.now()
    this.#waitMs = waitMs
    this.#limitMs = waitMs + timeoutMs
  }

  get leftMs(): number {
    return Math.max(0, Math.ceil(this.#waitMs - this.#elapsedMs()))
  }

  /** The wait of the next attempt. It is 0 only if `waitMs` is, because a node would then respond with `lock_held`. */
  get attemptMs(): number {
    return this.#waitMs === 0 ? 0 : Math.max(1, this.leftMs)
  }

  /** Whether `waitMs` plus `timeoutMs` has passed, so that no further attempt may start. */
  get isExhausted(): boolean {
    return this.#elapsedMs() >= this.#limitMs
  }

  #elapsedMs(): number {
    return elapsedMs({ from: this.beganAt, to: this.#context.environment.clock.now() })
  }
}

/** Whether more than the safety margin remains of a response's validity. */
export function hasUsableValidity(
  { environment }: ClientContext,
  { sentAt, validForMs, ttlMs }: Validity & { ttlMs: number },
): boolean {
  const elapsed = elapsedMs({ from: sentAt, to: environment.clock.now() })
  return validForMs - elapsed > marginMs(ttlMs)
}

/** Whether the grant arrived so late that no more than the safety margin is left of its maximum hold time. */
export function isMaxHoldSpent(context: ClientContext, { sentAt, maxValidForMs }: LockGrant, ttlMs: number): boolean {
  return maxValidForMs !== undefined && !hasUsableValidity(context, { sentAt, validForMs: maxValidForMs, ttlMs })
}

/** Acquires a lock with its own TTL and no session. */
export function acquireWithoutSession(
  context: ClientContext,
  name: string,
  options: InternalAcquireOptions,
): Promise<HeldLock> {
  return acquireGrant(context, name, options, ([lock]) => lock)
}

/** Acquires a multi-lock without a session. Each of its locks is renewed separately. */
export function acquireAllWithoutSession(
  context: ClientContext,
  name: string,
  options: InternalAcquireOptions,
): Promise<HeldGroup> {
  return acquireGrant(context, name, options, (locks) => new HeldGroup(context, locks))
}

function acquireGrant<Taken>(
  context: ClientContext,
  name: string,
  given: InternalAcquireOptions,
  handOver: (locks: HeldLocks) => Taken,
): Promise<Taken> {
  const { operations, resources, scope, options: defaults } = context
  const options = withHoldingDefaults(given, defaults)
  const { onLost = defaults.onLost, timeoutMs } = options
  const ttlMs = ttlWithin(options.ttlMs ?? defaults.ttlMs, options)
  const wait = new WaitBudget(context, options)
  const { requestedAt = wait.beganAt } = options
  return scope.run(options.signal, async (signal) => {
    for (;;) {
      const granted = await sendAcquire(context, options, { lock: name, ttlMs, waitMs: wait.attemptMs, signal })
      let validity: Validity | null = signal.aborted ? null : granted
      if (validity !== null && !hasUsableValidity(context, granted))
        validity = await renewedValidity(context, { lock: name, granted, signal, timeoutMs })
      if (validity !== null && !isMaxHoldSpent(context, granted, ttlMs)) {
        const hold = (grant: GrantInfo): HeldLock => holdWithoutSession(context, grant, validity)
        return handOver(holdEach(name, granted, { ttlMs, withinMs: ttlMs, onLost, requestedAt }, hold))
      }
      resources.endInBackground({ what: 'lock', name, ttlMs }, (end) =>
        operations.releaseUnused({ ...end, lock: name, granted }),
      )
      if (signal.aborted || wait.isExhausted) throw lateGrantError(name, granted.token)
    }
  })
}

/** The client cannot tell contention between its own calls from a nested call, so it names both. */
const ownHolderHint =
  'this program already holds the lock, and locks are not reentrant. The holder is either a concurrent call, ' +
  'such as another request, or the work in which this call is nested, which would wait for itself'

/**
 * Sends an acquire. If this client holds the lock itself, the error says so and a long wait is reported to `onTrouble`.
 */
export function sendAcquire(
  context: ClientContext,
  options: Nested<InternalAcquireOptions>,
  given: Omit<AcquireRequest, 'others' | 'timeoutMs' | 'waits' | 'onQueued'>,
): Promise<LockGrant> {
  const { lock, session, cluster, isSessionOpen, sessionOwner, ttlMs, waitMs, signal } = given
  const { others, onQueued, timeoutMs } = options
  const waits = (): void => reportOwnHolder(context, [lock, ...(others ?? [])])
  const request = {
    lock,
    others,
    session,
    cluster,
    isSessionOpen,
    sessionOwner,
    ttlMs,
    waitMs,
    waits,
    onQueued,
    signal,
    timeoutMs,
  }
  const acquire = (): Promise<LockGrant> => context.operations.acquire(request, options)
  const send = (): Promise<LockGrant> =>
    trace(channels.acquire, () => ({ locks: [lock, ...(others ?? [])] }), acquire).catch((error: unknown) => {
      throw explainContention(context, error, { lock, waitMs: options.totalWaitMs ?? options.waitMs ?? waitDefaultMs })
    })
  if (options.once === undefined) return send()
  // This client may have finished the run already, and must not execute it again because that release was cut off.
  const withinMs = waitMs + (timeoutMs ?? context.options.timeoutMs)
  return context.resources.confirmReleases(lock, { signal, timeoutMs: withinMs }).then(send)
}

function reportOwnHolder({ ownLocks, options }: ClientContext, locks: readonly string[]): void {
  const lock = locks.find((name) => ownLocks.shouldReport(name))
  if (lock === undefined) return
  options.onTrouble({ kind: 'waits_for_itself', message: `still waiting for lock ${lock}: ${ownHolderHint}`, lock })
}

/** Adds what only the client knows to `lock_held` and `wait_timeout`. Returns any other error unchanged. */
function explainContention(
  { ownLocks }: ClientContext,
  error: unknown,
  { lock, waitMs }: { readonly lock: string; readonly waitMs: number },
): unknown {
  if (!isHoldfastError(error) || (error.code !== 'lock_held' && error.code !== 'wait_timeout')) return error
  const { code, details } = error
  // State the wait with its unit, which helps a caller who passed seconds instead of milliseconds.
  const message = code === 'wait_timeout' ? `${error.message}, after a wait of ${waitMs} ms` : error.message
  const isOwn = details.holders?.some(({ token }) => ownLocks.has(details.lock ?? lock, token)) === true
  if (code === 'lock_held' && !isOwn) return error
  return new HoldfastError(code, isOwn ? `${message}: ${ownHolderHint}` : message, { details })
}

interface Holding {
  readonly ttlMs: number
  /** The TTL, capped at the maximum hold time. */
  readonly withinMs: number
  readonly onLost: OnLost
  readonly requestedAt: Instant
}

/** Calls `hold` for each lock of the grant, and returns the lock objects. */
export function holdEach(
  name: string,
  granted: LockGrant,
  { ttlMs, withinMs, onLost, requestedAt }: Holding,
  hold: (grant: GrantInfo) => HeldLock,
): HeldLocks {
  const { token, cluster, mode, fence, sequence, run, others, sentAt, maxValidForMs } = granted
  const maxHold = maxValidForMs === undefined ? null : { from: sentAt, ms: maxValidForMs, ttlMs: withinMs }
  const first = { name, token, cluster, mode, fence, sequence, ttlMs, run, onLost, requestedAt, maxHold }
  const locks: [HeldLock, ...HeldLock[]] = [hold(first)]
  for (const other of others) locks.push(hold({ ...first, name: other.lock, token: other.token, fence: other.token }))
  return locks
}

/** Renews a grant that looks expired. Returns null if its locks are not certainly held, or the caller has aborted. */
async function renewedValidity(
  context: ClientContext,
  { lock, granted, signal, timeoutMs }: { lock: string; granted: LockGrant; signal: StopSignal } & OperationOptions,
): Promise<Validity | null> {
  const { token, cluster, ttlMs, others } = granted
  try {
    const all = await Promise.all(
      [{ lock, token }, ...others].map((each) => context.operations.renewLock({ signal, timeoutMs, cluster, ...each })),
    )
    const endOf = ({ sentAt, validForMs }: Validity): number => sentAt.monotonicMs + validForMs
    const areUseful = all.every((renewed) => hasUsableValidity(context, { ...renewed, ttlMs }))
    return !signal.aborted && areUseful ? all.reduce((a, b) => (endOf(a) <= endOf(b) ? a : b)) : null
  } catch (error) {
    if (!isHoldfastError(error)) throw error
    return null
  }
}

/** Takes over a lock that was acquired elsewhere. A first renewal proves that the token still holds it. */
export function adoptLock(
  context: ClientContext,
  { name, token, options }: { readonly name: string; readonly token: number; readonly options: AdoptOptions },
): Promise<HeldLock> {
  const { operations, scope, options: defaults } = context
  const { ttlMs = defaults.ttlMs, onLost = defaults.onLost, timeoutMs } = options
  const requestedAt = context.environment.clock.now()
  return scope.run(options.signal, async (signal) => {
    const { cluster, ...validity } = await operations.renewLock({ lock: name, token, ttlMs, signal, timeoutMs })
    const holder = await operations.holder(name, token, { signal, timeoutMs, cluster })
    if (holder === null || !hasUsableValidity(context, { ...validity, ttlMs })) throw lateGrantError(name, token)
    // Renewals never extend past the maximum hold time. This estimate of it only lets the holder learn why its lock
    // ended.
    const maxHold = holder.endsInMs === undefined ? null : { from: validity.sentAt, ms: holder.endsInMs, ttlMs }
    const mode = holder.mode === 'resting' ? 'exclusive' : holder.mode
    const { sequence, fence = mode === 'exclusive' ? token : null } = holder
    const run = heldRunIn(holder)
    const grant = { name, token, cluster, mode, fence, sequence, ttlMs, run, onLost, requestedAt, maxHold }
    return holdWithoutSession(context, grant, validity)
  })
}

export function lateGrantError(lock: string, token: number): Error {
  return lockLost({
    what: `lock ${lock}`,
    why: 'the response arrived so late that the lock may have expired',
    lock,
    token,
  })
}

function holdWithoutSession(context: ClientContext, grant: GrantInfo, granted: Validity): HeldLock {
  const held = new HeldLock(context, grant, granted, new OwnLeaseKeeper(context, grant))
  context.resources.add(held)
  return held
}

/** Keeps a lock alive with a lease of its own. */
class OwnLeaseKeeper implements LockKeeper {
  readonly session = undefined
  readonly #context: ClientContext
  readonly #grant: GrantInfo

  constructor(context: ClientContext, grant: GrantInfo) {
    this.#context = context
    this.#grant = grant
  }

  hold({ lost, revoked }: LeaseEvents, { sentAt, validForMs, before }: Validity): LeaseHandle {
    const { leases, options } = this.#context
    const { name: lock, token, ttlMs, onLost } = this.#grant
    const what = { kind: 'lock', lock, token } as const
    return leases.hold({ what, ttlMs, sentAt, validForMs, before, onLost, lost, revoked, late: options.onTrouble })
  }

  isAlive(): boolean {
    return false
  }

  orClosed(error: unknown): Promise<void> {
    return Promise.reject(error)
  }

  onEnd(): void {}
}

const minDefaultMs = 100
const maxDefaultMs = 5000

/**
 * Retries a non-queueing acquire with jittered backoff, so that contending clients do not retry together. Returns null
 * if the lock was held at every attempt, or if the requested run is already done.
 */
export async function tryWithBackoff<Taken>(
  { environment, scope }: Pick<ClientContext, 'environment' | 'scope'>,
  options: Pick<TryAcquireOptions, 'retry' | 'signal'>,
  acquire: (requestedAt: Instant) => Promise<Taken>,
): Promise<Taken | null> {
  const { attempts = 1, minMs = minDefaultMs, maxMs = Math.max(minMs, maxDefaultMs) } = options.retry ?? {}
  const backoff = { firstMs: minMs, maxMs }
  const isHeld = (error: unknown): boolean => isHoldfastError(error) && error.code === 'lock_held'
  const shouldRetry = (error: unknown, failures: number): boolean => isHeld(error) && failures < attempts
  const requestedAt = environment.clock.now()
  const attempt = (): Promise<Taken> => acquire(requestedAt)
  try {
    return await scope.run(options.signal, (signal) => retry(environment, { backoff, signal, shouldRetry }, attempt))
  } catch (error) {
    if (isHeld(error) || (isHoldfastError(error) && error.code === 'already_done')) return null
    throw error
  }
}
