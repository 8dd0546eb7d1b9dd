// Lists the options of every public method with their validators, so that mistakes are reported before anything is
// sent.
//
// An option that a method lists takes effect, and any other is rejected: ignoring `ttl`, or `onLost` for the lock of a
// session, would produce a lock that behaves differently than intended.
import { invalid, mustBe } from '../types/errors.ts'
import {
  checkFunction,
  checkLabel,
  checkLockName,
  checkMetadata,
  checkOnLost,
  checkShare,
  checkTimeout,
  checkToken,
  checkTtl,
  checkWait,
  pauseMaxMs,
  ttlMaxMs,
} from './options.ts'
import type { ObserveOptions, WatchOptions } from '../types/events.ts'
import { checkHolding, checkRun } from './lock-options.ts'
import type {
  AcquireAllOptions,
  AcquireOptions,
  AdoptOptions,
  BreakOptions,
  CallOptions,
  ClientOptions,
  ElectOptions,
  HoldingOptions,
  InSession,
  LeadOptions,
  ReleaseOptions,
  RevokeOptions,
  SessionOptions,
  TryAcquireOptions,
} from '../types/locks.ts'
import type { RunInSessionOptions, ViewOptions } from '../types/groups.ts'
import type { OnceOptions, ScheduleOptions } from '../types/jobs.ts'
import type { PauseOptions, ResumeOptions } from '../types/pauses.ts'
import type { PartitionOptions } from '../types/partitions.ts'

/** Validates one option and throws `invalid_option`. It is not called for undefined values. */
type Check = (value: unknown, given: { readonly name: string; readonly options: TryAcquireOptions }) => void

/** A validator for each option of a public type, so that the compiler reports an option missing from the table. */
type Checks<Options> = Readonly<Record<keyof Options, Check>>

/** The longest delay of a Node.js timer, which is almost 25 days. */
const drainMaxMs = 2 ** 31 - 1

const checkedWhereUsed: Check = () => {}
const callback: Check = (value, { name }) => checkFunction(name, value)
const owner: Check = (value) => checkLabel('owner', value)
const shareOption: Check = (_, { options }) => checkShare(options)
const runOption: Check = (_, { options }) => checkRun(options)
const jobOption: Check = (_, { options }) => {
  checkShare(options)
  checkRun({ ...options, once: 'run' })
}
const singleLockOnly: Check = (value, { name }) => {
  if (name !== 'mode' || value !== 'exclusive')
    throw invalid(name, 'is not supported for a multi-lock; acquire the locks one by one, sorted by name')
}

const signal = rule('a native AbortSignal', (value) => value instanceof AbortSignal)
const trueOrFalse = rule('true or false', (value) => typeof value === 'boolean')
const call = { signal, timeoutMs: checkTimeout } satisfies Checks<CallOptions>
const lease = { ttlMs: checkTtl, onLost: checkOnLost }
const holding = {
  maxHoldMs: (_, { options }) => checkHolding(options),
  lockDelayMs: (_, { options }) => checkHolding(options),
} satisfies Checks<HoldingOptions>
const grant = { ...call, ...holding, owner, metadata: checkMetadata }
const minHoldMs = rule(
  `a number of milliseconds from 0 to ${ttlMaxMs}`,
  (ms) => Number(ms) >= 0 && Number(ms) <= ttlMaxMs,
)
/** Any wait is allowed, because a long one gets a dedicated session. */
const waitMs: Check = (value) => checkWait(value, { hasSession: true })
const waiting = { waitMs, onQueued: callback }
const retryMs = rule('a number of milliseconds above 0', (ms) => typeof ms === 'number' && ms > 0)
const value: Check = (given) => checkMetadata({ value: given })

const oneLock = {
  ...grant,
  minHoldMs,
  mode: shareOption,
  limit: shareOption,
  permits: shareOption,
  once: runOption,
  maxAttempts: runOption,
  retryMs: ((_, { options }) => {
    if (options.once === undefined) throw invalid('retryMs', 'is valid only with `once`')
    checkRun(options)
  }) satisfies Check,
  keep: runOption,
}
/** `lead` waits forever, so it has no use for `timeoutMs`. */
const { timeoutMs: _timeoutMs, ...withoutTimeout } = oneLock
const campaign = { ...withoutTimeout, value, onQueued: callback, onError: callback }
const multiLock = {
  ...grant,
  ...waiting,
  minHoldMs,
  mode: singleLockOnly,
  limit: singleLockOnly,
  permits: singleLockOnly,
  once: singleLockOnly,
  maxAttempts: singleLockOnly,
  keep: singleLockOnly,
}
const run = {
  ...grant,
  ...lease,
  minHoldMs,
  mode: jobOption,
  limit: jobOption,
  permits: jobOption,
  maxAttempts: jobOption,
  retryMs: jobOption,
  keep: jobOption,
}
const acquire = { ...oneLock, ...lease, ...waiting } satisfies Checks<AcquireOptions>
const tryAcquire = { ...oneLock, ...lease, retry: checkRetry } satisfies Checks<TryAcquireOptions>
const acquireInSession = { ...oneLock, ...waiting } satisfies Checks<InSession<AcquireOptions>>
const acquireAll = { ...multiLock, ...lease } satisfies Checks<AcquireAllOptions>

const checkedCalls = {
  LockClient: {
    ...lease,
    ...holding,
    owner,
    timeoutMs: checkTimeout,
    onTrouble: callback,
    endpoints: checkedWhereUsed,
    key: checkedWhereUsed,
    keyFile: checkedWhereUsed,
    caFile: checkedWhereUsed,
    clientCertFile: checkedWhereUsed,
    clientKeyFile: checkedWhereUsed,
    headers: checkedWhereUsed,
    followLeader: checkedWhereUsed,
  } satisfies Checks<ClientOptions>,
  acquire,
  withLock: acquire,
  tryAcquire,
  tryWithLock: tryAcquire,
  acquireAll,
  withLocks: acquireAll,
  once: { ...run, ...waiting } satisfies Checks<OnceOptions>,
  schedule: {
    ...run,
    timeZone: checkedWhereUsed,
    catchUpMs: rule('a number of milliseconds, 0 or more', (ms) => typeof ms === 'number' && ms >= 0),
    jitterMs: rule('a finite number of milliseconds, 0 or more', (ms) => Number.isFinite(ms) && Number(ms) >= 0),
    startDeadlineMs: rule('a number of milliseconds, 1000 or more', (ms) => typeof ms === 'number' && ms >= 1000),
    drainMs: rule(
      `a number of milliseconds from 0 to ${drainMaxMs}, or Infinity`,
      (ms) => typeof ms === 'number' && ms >= 0 && (ms <= drainMaxMs || ms === Infinity),
    ),
    onError: callback,
  } satisfies Checks<ScheduleOptions>,
  partitions: {
    ...lease,
    ...holding,
    owner,
    signal,
    maxPartitions: rule('a whole number, 1 or more', (max) => Number.isSafeInteger(max) && Number(max) >= 1),
    retryMs,
    healthyAfterMs: retryMs,
    onError: callback,
  } satisfies Checks<PartitionOptions>,
  elect: {
    ...grant,
    ttlMs: checkTtl,
    value,
    onElected: callback,
    onLost: callback,
    onError: callback,
  } satisfies Checks<ElectOptions>,
  lead: { ...campaign, ...lease } satisfies Checks<LeadOptions>,
  session: { ...grant, ...lease, name: (text) => checkLabel('name', text) } satisfies Checks<SessionOptions>,
  runInSession: {
    ...lease,
    ...holding,
    owner,
    signal,
    name: (text) => checkLabel('name', text),
    member: checkLockName,
    metadata: (given, { options }) => {
      if (Reflect.get(options, 'member') === undefined) throw invalid('metadata', 'is valid only with `member`')
      checkMetadata(given)
    },
    onError: callback,
  } satisfies Checks<RunInSessionOptions>,
  adopt: { ...call, ...lease } satisfies Checks<AdoptOptions>,
  break: { ...call, token: checkToken, reason: (text) => checkLabel('reason', text) } satisfies Checks<BreakOptions>,
  revoke: { ...call, token: checkToken, reason: (text) => checkLabel('reason', text) } satisfies Checks<RevokeOptions>,
  pause: {
    ...call,
    owner,
    waitMs,
    reason: (text) => checkLabel('reason', text),
    durationMs: rule(
      'a number of milliseconds from 1 up to 366 days',
      (ms) => typeof ms === 'number' && ms >= 1 && ms <= pauseMaxMs,
    ),
    exact: trueOrFalse,
    shorten: trueOrFalse,
    revoke: trueOrFalse,
  } satisfies Checks<PauseOptions>,
  resume: { ...call, exact: trueOrFalse } satisfies Checks<ResumeOptions>,
  listPauses: call,
  isReachable: call,
  inspect: call,
  listLocks: call,
  leader: call,
  runs: call,
  retireSchedule: call,
  retireGroup: call,
  observe: { signal } satisfies Checks<ObserveOptions>,
  watch: {
    signal,
    after: rule('the id of an event', (id) => id === null || typeof id === 'string'),
    state: trueOrFalse,
  } satisfies Checks<WatchOptions>,
  view: { ...call, onChange: callback } satisfies Checks<ViewOptions>,
  close: { timeoutMs: checkTimeout },
  'session.acquire': acquireInSession,
  'session.withLock': acquireInSession,
  'session.tryAcquire': { ...oneLock, retry: checkRetry } satisfies Checks<InSession<TryAcquireOptions>>,
  'session.acquireAll': multiLock satisfies Checks<InSession<AcquireAllOptions>>,
  'session.withLocks': multiLock,
  'session.lead': campaign satisfies Checks<InSession<LeadOptions>>,
  'lock.setMetadata': call,
  'lock.proclaim': call,
  'election.proclaim': call,
}

/** An invalid option must not prevent a release, so for these methods only the names are checked. */
const ending = { signal: checkedWhereUsed, timeoutMs: checkedWhereUsed } satisfies Checks<CallOptions>
const endingCalls = {
  'lock.release': { ...ending, outcome: checkedWhereUsed, cause: checkedWhereUsed } satisfies Checks<ReleaseOptions>,
  'lock.downgrade': ending,
  'group.release': ending,
  'session.close': ending,
  'election.resign': ending,
}

const table = { ...checkedCalls, ...endingCalls }

export type CallName = keyof typeof table
export type OptionName = { [Name in CallName]: keyof (typeof table)[Name] }[CallName]

const optionNames: ReadonlySet<string> = new Set(Object.values(table).flatMap((checks) => Object.keys(checks)))

/** Throws `invalid_option` for an invalid value, and for an option that this method would ignore. */
export function checkOptions(called: CallName, options: unknown): void {
  const isEnding = Object.hasOwn(endingCalls, called)
  if (typeof options !== 'object' || options === null) {
    // Reject a bare number: other lock libraries take a TTL here, and it would otherwise be treated as no options.
    if (isEnding) return
    throw mustBe('options', 'an object', options)
  }
  const entries = Object.entries(options)
  // Most calls have no options. Any other object may inherit some.
  if (entries.length === 0 && Object.getPrototypeOf(options) === Object.prototype) return
  const checks: Readonly<Record<string, Check>> = table[called]
  for (const [name, given] of entries) {
    if (given !== undefined && !Object.hasOwn(checks, name)) throw unknownOption(called, name)
  }
  for (const name in checks) {
    const given: unknown = Reflect.get(options, name)
    if (given !== undefined) checks[name]?.(given, { name, options })
  }
}

/** For a call that releases locks: rejects an invalid option once the call has succeeded without it. */
export async function checkOptionsAfter<Result>(
  ending: Promise<Result>,
  called: keyof typeof endingCalls,
  options: unknown,
): Promise<Result> {
  const result = await ending
  checkOptions(called, options)
  return result
}

function unknownOption(called: CallName, name: string): Error {
  const others = Object.entries(table).flatMap(([other, checks]) => (Object.hasOwn(checks, name) ? [other] : []))
  if (others.length > 0)
    return invalid(name, `is not an option of ${called}(), so remove it there. It belongs to ${others.join(', ')}`)
  const candidates = [...Object.keys(table[called]), ...optionNames]
  const meant = candidates.find((candidate) => candidate.toLowerCase().startsWith(name.toLowerCase()))
  return invalid(name, `there is no such option${meant === undefined ? '' : `; did you mean ${meant}?`}`)
}

function rule(expected: string, isMet: (value: unknown) => boolean): Check {
  return (given, { name }) => {
    if (!isMet(given)) throw mustBe(name, expected, given)
  }
}

function checkRetry(retry: unknown): void {
  const { attempts, minMs = 0, maxMs = Infinity }: NonNullable<TryAcquireOptions['retry']> = Object(retry)
  if (!(attempts >= 1)) throw mustBe('retry.attempts', 'a number, 1 or more', attempts)
  if (!(minMs >= 0)) throw mustBe('retry.minMs', 'a number of milliseconds, 0 or more', minMs)
  if (!(maxMs >= minMs)) throw mustBe('retry.maxMs', 'a number of milliseconds, minMs or more', maxMs)
}

/** Validates the lock name and the options of a public method. Throws `invalid_option`. */
export function checkCall(call: CallName, name: string, options: unknown): void {
  checkLockName(name)
  checkOptions(call, options)
}

/** Sorts the arguments of methods such as `withLock`, which accept work and options in either order. */
export function workAndOptions<Held, Result, Options extends object>(
  first: ((held: Held) => Result) | Options,
  second: ((held: Held) => Result) | Options,
): { readonly work: (held: Held) => Result; readonly options: Options | Record<string, never> } {
  if (typeof first === 'function') return { work: first, options: typeof second === 'function' ? {} : second }
  if (typeof second === 'function') return { work: second, options: first }
  throw mustBe('work', 'a function', first)
}
