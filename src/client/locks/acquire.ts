// Acquires or adopts a lock without a session, and provides the steps that acquires in a session share.
//
// A grant is returned only if it is certainly still held and the caller still wants it. Its validity counts from when
// the request was sent, so after a long wait a fresh grant may look expired; a renewal settles that. An unusable grant
// is released, so that it is not left without a holder, and the acquire is retried while time remains.
import { HoldfastError, isHoldfastError, lockLost } from '../shared/errors.ts'
import { pause } from '../shared/stop-signal.ts'
import type { Nested, Scope } from './scope.ts'
import type { AcquireOptions, AdoptOptions, LockOptions, TryAcquireOptions } from '../shared/types.ts'
import { elapsedMs, marginMs } from '../shared/clock.ts'
import type { ClientContext } from './context.ts'
import { HeldGroup, HeldLock, isMaxHoldSpent, withMaxHold } from './lock.ts'
import { heldRunIn, ttlWithin, withHoldingDefaults, withLockOptions } from '../shared/lock-options.ts'
import type { GrantInfo, HeldLocks, LockLease, Validity } from './lock.ts'
import type { LockGrant, OperationOptions } from '../calls/operations.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { AcquireRequest } from '../calls/acquisition.ts'

export const waitDefaultMs = 60_000

/** The options of `acquire`, plus the other locks of `acquireAll`. */
export type InternalAcquireOptions = AcquireOptions & Pick<AcquireRequest, 'others'>

/** Tracks how much of `waitMs` remains across the retries of one acquire. */
export class WaitBudget {
  readonly #context: ClientContext
  readonly #began
  readonly #waitMs: number
  readonly #limitMs: number

  constructor(
    context: ClientContext,
    { waitMs = waitDefaultMs, timeoutMs = context.options.timeoutMs }: Pick<AcquireOptions, 'waitMs' | 'timeoutMs'>,
  ) {
    this.#context = context
    this.#began = context.environment.clock.now()
    this.#waitMs = waitMs
    this.#limitMs = waitMs + timeoutMs
  }

  get leftMs(): number {
    return Math.max(0, Math.ceil(this.#waitMs - this.#elapsedMs()))
  }

  /** Whether `waitMs` plus `timeoutMs` has passed, so that no further attempt may start. */
  get isExhausted(): boolean {
    return this.#elapsedMs() >= this.#limitMs
  }

  #elapsedMs(): number {
    return elapsedMs({ from: this.#began, to: this.#context.environment.clock.now() })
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
  const { operations, resources, ownLocks, scope, options: defaults } = context
  const options = withHoldingDefaults(given, defaults)
  const { onLost = defaults.onLost, timeoutMs } = options
  const ttlMs = ttlWithin(options.ttlMs ?? defaults.ttlMs, options)
  const wait = new WaitBudget(context, options)
  return scope.run(options.signal, async (signal) => {
    for (;;) {
      const granted = await sendAcquire(context, options, { lock: name, ttlMs, waitMs: wait.leftMs, signal })
      let validity: Validity | null = signal.aborted ? null : granted
      if (validity !== null && !hasUsableValidity(context, granted))
        validity = await renewedValidity(context, { lock: name, granted, signal, timeoutMs })
      if (validity !== null && !isMaxHoldSpent(context, granted, ttlMs)) {
        const hold = (facts: GrantInfo): HeldLock => {
          const { name: lock, token } = facts
          const lease = leaseWithoutSession(context, { lock, granted: facts, options: { ttlMs, onLost } })
          const held = new HeldLock(
            facts,
            validity,
            withMaxHold(context, lease, { lock, token, granted, ttlMs, onLost }),
          )
          resources.add(held)
          ownLocks.add(held)
          return held
        }
        return handOver(holdEach(name, granted, ttlMs, hold))
      }
      resources.endInBackground({ what: 'lock', name, ttlMs }, async (end) => {
        await operations.releaseUnused({ ...end, lock: name, granted })
      })
      if (signal.aborted || wait.isExhausted) throw lateGrantError(name, granted.token)
    }
  })
}

const selfDeadlock =
  'this program already holds the lock, and locks are not reentrant, so do not acquire it again while running under it'

/**
 * Sends an acquire. If this client holds the lock itself, the error says so and a long wait is reported to `onTrouble`.
 */
export async function sendAcquire(
  { operations, ownLocks, options: { onTrouble } }: ClientContext,
  options: Nested<InternalAcquireOptions>,
  request: Pick<AcquireRequest, 'lock' | 'session' | 'isSessionOpen' | 'ttlMs' | 'waitMs' | 'signal'> &
    Pick<LockOptions, 'owner'>,
): Promise<LockGrant> {
  const { lock } = request
  const { others, timeoutMs } = options
  // A multi-lock is always exclusive, and its request has no `mode` field.
  const mode = others === undefined ? options.mode : undefined
  const waits = (): void => {
    const own = [lock, ...(others ?? [])].find((name) => ownLocks.shouldReport(name))
    if (own !== undefined)
      onTrouble({ kind: 'waits_for_itself', message: `still waiting for lock ${own}: ${selfDeadlock}`, lock: own })
  }
  try {
    return await operations.acquire(withLockOptions(options, { mode, others, timeoutMs, waits, ...request }))
  } catch (error) {
    if (!isHoldfastError(error) || (error.code !== 'lock_held' && error.code !== 'wait_timeout')) throw error
    const { code, details } = error
    // State the wait with its unit, which helps a caller who passed seconds instead of milliseconds.
    const message = error.message.replace(' in time', ` within ${request.waitMs} ms`)
    const isOwn = details.holders?.some(({ token }) => ownLocks.has(details.lock ?? lock, token)) === true
    if (message === error.message && !isOwn) throw error
    throw new HoldfastError(code, isOwn ? `${message}: ${selfDeadlock}` : message, { details })
  }
}

/** Calls `hold` for each lock of the grant, and returns the lock objects. */
export function holdEach(
  name: string,
  granted: LockGrant,
  ttlMs: number,
  hold: (facts: GrantInfo) => HeldLock,
): HeldLocks {
  const { token, mode, fence, sequence, minHoldMs, run, others } = granted
  const facts = { name, token, mode, fence, sequence, ttlMs, minHoldMs, run }
  const locks: [HeldLock, ...HeldLock[]] = [hold(facts)]
  for (const other of others) locks.push(hold({ ...facts, name: other.lock, token: other.token, fence: other.token }))
  return locks
}

/** Renews a grant that looks expired. Returns null if its locks are not certainly held, or the caller has aborted. */
async function renewedValidity(
  context: ClientContext,
  { lock, granted, signal, timeoutMs }: { lock: string; granted: LockGrant; signal: StopSignal } & OperationOptions,
): Promise<Validity | null> {
  const { token, ttlMs, others } = granted
  try {
    const all = await Promise.all(
      [{ lock, token }, ...others].map((each) => context.operations.renewLock({ signal, timeoutMs, ...each })),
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
  const { operations, resources, ownLocks, scope, options: defaults } = context
  const { ttlMs = defaults.ttlMs, onLost = defaults.onLost, timeoutMs } = options
  return scope.run(options.signal, async (signal) => {
    const validity = await operations.renewLock({ lock: name, token, ttlMs, signal, timeoutMs })
    const holder = await operations.holder(name, token, { signal, timeoutMs })
    if (holder === null || !hasUsableValidity(context, { ...validity, ttlMs })) throw lateGrantError(name, token)
    const lease = leaseWithoutSession(context, { lock: name, granted: { token }, options: { ttlMs, onLost } })
    // Renewals never extend past the maximum hold time. This estimate of it only lets the holder learn why its lock
    // ended.
    const granted = { sentAt: validity.sentAt, maxValidForMs: holder.endsInMs }
    const mode = holder.mode === 'resting' ? 'exclusive' : holder.mode
    const fence = holder.fence ?? (mode === 'exclusive' ? token : null)
    const facts = { name, token, mode, fence, sequence: holder.sequence, ttlMs, minHoldMs: 0, run: heldRunIn(holder) }
    const lock = new HeldLock(
      facts,
      validity,
      withMaxHold(context, lease, { lock: name, token, granted, ttlMs, onLost }),
    )
    resources.add(lock)
    ownLocks.add(lock)
    return lock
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

function leaseWithoutSession(
  { operations, leases, resources, ownLocks, options: defaults }: ClientContext,
  {
    lock,
    granted,
    options,
  }: { lock: string; granted: Pick<LockGrant, 'token'>; options: Pick<AcquireOptions, 'ttlMs' | 'onLost'> },
): LockLease {
  const { ttlMs = defaults.ttlMs, onLost = defaults.onLost } = options
  const { token } = granted
  return {
    hold: ({ lost, revoked }, { sentAt, validForMs, before }) =>
      leases.hold({
        what: { kind: 'lock', lock, token },
        ttlMs,
        sentAt,
        validForMs,
        before,
        onLost,
        lost,
        revoked,
        late: defaults.onTrouble,
      }),
    extend: (ttlMs) => operations.renewLock({ lock, token, ttlMs }),
    downgrade: (options) => operations.downgrade({ ...options, lock, token }),
    proclaim: (proclamation) => operations.proclaim(lock, token, proclamation),
    proclaiming: operations.proclaiming,
    release: ({ outcome, cause, signal, timeoutMs }) =>
      operations.release({ lock, token, outcome, cause, signal, timeoutMs }),
    abandon: () => {},
    unconfirmed: (held) => resources.markUnconfirmed(held),
    ended: (held) => {
      resources.remove(held)
      ownLocks.remove(held)
    },
  }
}

const minDefaultMs = 100
const maxDefaultMs = 5000

/**
 * Retries a non-queueing acquire with jittered backoff, so that contending clients do not retry together. Returns null
 * if the lock was held at every attempt, or if the requested run is already done.
 */
export async function tryWithBackoff<Taken>(
  { environment }: Pick<ClientContext, 'environment'>,
  { scope, retry = { attempts: 1 }, signal }: Pick<TryAcquireOptions, 'retry' | 'signal'> & { readonly scope: Scope },
  attempt: () => Promise<Taken>,
): Promise<Taken | null> {
  const { attempts, minMs = minDefaultMs, maxMs = Math.max(minMs, maxDefaultMs) } = retry
  for (let number = 1; ; number++) {
    try {
      return await attempt()
    } catch (error) {
      if (isHoldfastError(error) && error.code === 'already_done') return null
      if (!isHoldfastError(error) || error.code !== 'lock_held') throw error
    }
    if (number >= attempts) return null
    const delayMs = environment.random() * Math.min(maxMs, minMs * 2 ** (number - 1))
    await scope.run(signal, (signal) => pause(environment, { delayMs, signal }))
  }
}
