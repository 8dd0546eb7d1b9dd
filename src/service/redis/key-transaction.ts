// Transactions on Redis keys, with optimistic concurrency control. The body runs against this node's lock
// table, which may lag behind the log, and its result is reported only once it is known to be linearizable:
//
// - If the body writes, its changes are submitted with the state of every lock that it touched as a condition. After a
//   conflict it runs again.
// - If it writes nothing or fails, it runs again after a read round.
// - If it reads a TTL, it runs again after an entry that was stamped after the call arrived.
// - If it extends a revoked key, it runs again as if another client held that key.
// - If it writes a key that is newer than the call, it runs again once its client is known to be still waiting.
import { limits } from '../../api/limits.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { assert } from '../../base/assert.ts'
import type { LockName } from '../../base/ids.ts'
import { otherOwner } from '../../lockfsm/rules/commands.ts'
import type { KeyCondition, KeyStep } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { isConditionMet } from '../../lockfsm/views/keys.ts'
import type { CommandResult, Priority, Submission, UnstampedCommand } from '../../node/commands/submission.ts'
import type { KeyWrite } from '../../node/redis/key-writes.ts'
import type { ServedReplica } from '../../node/node-interface.ts'
import type { RedisSupport } from '../../node/redis/redis-support.ts'
import type { Meter, ResultCode } from '../../telemetry/metrics.ts'
import { Admission, poolsOf } from '../auth/admission.ts'
import type { AuthContext, Caller } from '../auth/authorizer.ts'
import { checkServedVersion, needsBarrier } from '../core/barrier.ts'
import type { NeedsBarrier } from '../core/barrier.ts'
import { keyAuth, keyDenial, keysInput, maySeeValue, mayTouch, priorityOfSteps, readDenial } from './key-permissions.ts'
import type { KeyDenial } from './key-permissions.ts'
import type { CallPool } from '../auth/quotas.ts'
import { noLeader } from '../core/node-status.ts'
import { ProblemError } from '../core/rejections.ts'
import { checkChanges, KeyDraft } from './key-draft.ts'
import { noKeys } from './key-queues.ts'
import type { IdentityQueues, KeyQueues, Writer } from './key-queues.ts'
import type { Backend } from '../operations/operation.ts'
import { nothingDone, notOwner, problemOf } from '../operations/results.ts'

export { keyLimits } from './key-draft.ts'
export type { Keys } from './key-draft.ts'
export type { KeyWrite }

/** The state of a key when it was watched. */
export type WatchedKey = KeyCondition

/** Limits the writes of a call whose client may abandon it and continue elsewhere (redis/write-window.ts). */
export interface CommandWindow {
  /** A write other than a release or an extension must enter the log within this time. */
  readonly timeLeftMs: () => number
  /** Whether this write happened before the client can have given up. */
  covers(write: KeyWrite): boolean
  /** Makes the window cover everything that was applied while the client was still waiting, and calls `then`. */
  refresh(then: () => void): void
  /** Reports the call's own writes, and calls `then` when the client may learn of them. */
  wrote(writes: readonly KeyWrite[], then: () => void): void
}

/** The problem of a write that its window does not allow. */
export const tooLate: ProblemDetails = {
  code: 'no_leader',
  detail: 'nothing was done: a stall or an election delayed this command for too long. Send it again',
}

export interface TransactionOptions {
  /** The owner that views show for the keys that the transaction creates. It is cut to 256 characters. */
  readonly owner: string | null
  /** From `watchKeys`. If one of these keys has changed, the result is `changed`. */
  readonly watched?: readonly WatchedKey[] | undefined
  /** The body deletes keys whatever their values are. A rerun then spares a key that another client has just created. */
  readonly deletesByName?: boolean | undefined
  /** With a window, a read also waits for the uncommitted writes that the client may have abandoned before. */
  readonly window?: CommandWindow | undefined
}

export type TransactionResult<T> =
  | { readonly kind: 'done'; readonly value: T }
  /** The transaction had no effect. `error` is a ProblemError, or what the body threw. */
  | { readonly kind: 'failed'; readonly error: unknown }
  /** The transaction had no effect, because a watched key has changed. */
  | { readonly kind: 'changed' }
  /** The transaction may have taken effect, or may still do so. */
  | { readonly kind: 'unknown' }

export type WatchResult = Extract<TransactionResult<readonly WatchedKey[]>, { readonly kind: 'done' | 'failed' }>

/** What all key transactions of a node share. */
export interface KeyContext {
  readonly backend: Backend
  readonly meter: Meter
  readonly queues: KeyQueues<KeyTransaction<unknown>>
  readonly requiresTtl: boolean
}

type Queues = IdentityQueues<KeyTransaction<unknown>>

interface Request<T> extends TransactionOptions {
  readonly caller: Caller
  body(keys: KeyDraft): T
  done(result: TransactionResult<T>): void
}

/** One run of the body. */
interface Run<T> {
  /** The result, if the run turns out to be linearizable. */
  readonly result: TransactionResult<T>
  /** Null unless the run succeeded and wrote. */
  readonly write: Write | null
  readonly denial: KeyDenial | null
  readonly hasReadTime: boolean
}

interface Write {
  readonly command: UnstampedCommand
  readonly keys: readonly KeyStep[]
  readonly locks: readonly LockName[]
  readonly auth: AuthContext
}

/** The table may lag. Like every run that fails on such a table, this one is repeated after a read round. */
const outdatedRun = failedRun<never>(needsBarrier, null)

const conflictsMax = 8
/** For each identity. Where quotas are enforced, the quota of calls is reached first. */
const waitingMax = 10_000

export class KeyTransaction<T> implements Writer {
  queuedFor = noKeys
  readonly #context: KeyContext
  readonly #request: Request<T>
  readonly #since = performance.now()
  /** The table has everything that was committed before the call arrived. */
  #isFresh = false
  /** The table has an entry that was stamped after the call arrived. */
  #hasFreshTime = false
  /** The priority of the latest run's changes. Every command and rerun of the call has it (L5). */
  #priority: Priority = 'ordinary'
  #conflicts = 0
  /** The lock table has rejected the extension of a revoked key. */
  #hasMetRevocation = false
  /** With `deletesByName`: the keys that the first run on a fresh table saw. */
  #deletable: readonly KeyCondition[] | null = null
  /** Set while the call submits a command or is queued to do so. */
  #writer: { readonly admission: Admission; readonly queues: Queues } | null = null
  /** The window had ended when it was last refreshed. */
  #isWindowFinal = false
  #isSubmitted = false
  #isOver = false

  constructor(context: KeyContext, request: Request<T>) {
    this.#context = context
    this.#request = request
  }

  /** Returns a function that ends the call without a result. A command that was already submitted takes its course. */
  begin(): () => void {
    this.#attempt()
    return () => {
      this.#isOver = true
      if (!this.#isSubmitted) this.#leaveQueues()
    }
  }

  /** Runs the body, and takes the next step. */
  #attempt(): void {
    if (this.#isOver) return
    const { backend } = this.#context
    const { replica } = backend.node
    if (replica?.hasState !== true) return this.#reject(noLeader(backend.node))
    backend.authorizer.identities?.refresh()
    const auth = keyAuth(backend.authorizer, this.#request.caller, 'begin', noKeys)
    if (!this.#isFresh && backend.authorizer.mustConfirm(auth)) return this.#awaitReadRound(auth)
    const run = this.#run(replica, auth)
    const { write } = run
    this.#priority = write === null ? 'ordinary' : priorityOfSteps(write.keys)
    if (write === null) this.#leaveQueues()
    const needsEntry = run.hasReadTime && !this.#hasFreshTime
    if ((write !== null || needsEntry) && !this.#takeTurn(write)) return
    if (needsEntry) this.#awaitEntry(replica, auth)
    else if (write === null && !this.#isFresh) this.#awaitReadRound(auth)
    else if (write === null) this.#finish(run.result, run.denial)
    else if (this.#checkWindow(replica, write)) this.#commit(replica, run, write)
  }

  /** Reruns come in bursts and a body may be a long script, so they are paced. */
  wake(): void {
    const redis = this.#context.backend.node.replica?.redis
    const pacer = this.#priority === 'renewal' ? redis?.renewalReruns : redis?.reruns
    pacer?.add(() => {
      this.#attempt()
      return false
    })
  }

  /** Whether the latest run only deletes keys or changes their TTLs. */
  get #releasesOrExtends(): boolean {
    return this.#priority !== 'ordinary'
  }

  #run({ table }: ServedReplica, auth: AuthContext): Run<T> {
    const { authorizer, node } = this.#context.backend
    const { caller, watched = [] } = this.#request
    try {
      if (authorizer.checkTable(auth, this.#isFresh) === needsBarrier) return outdatedRun
      const problem = auth.denial()
      if (problem !== null && authorizer.isEnforced) return failedRun(new ProblemError(problem), { auth, problem })
      if (checkServedVersion(node, this.#isFresh) === needsBarrier) return outdatedRun
      let unreadable: KeyDenial | null = null
      const draft = new KeyDraft(table, {
        denialToTouch: (lock) => {
          if (!mayTouch(auth, table, lock)) unreadable ??= readDenial(authorizer, caller, lock)
          return unreadable?.problem ?? null
        },
        maySeeValue: (lock, owner) => maySeeValue(auth, lock, owner),
        deletable: this.#deletable,
        hidesRevoked: this.#hasMetRevocation,
      })
      const result = this.#runBody(
        draft,
        watched.every((key) => isConditionMet(table, key)),
      )
      const steps = draft.steps()
      if (this.#isFresh && this.#request.deletesByName === true) this.#deletable ??= steps
      const denial = unreadable ?? keyDenial(authorizer, caller, steps)
      if (denial !== null && authorizer.isEnforced) return failedRun(new ProblemError(denial.problem), denial)
      const write = result.kind === 'done' ? this.#writeOf(steps) : null
      if (write === needsBarrier) return outdatedRun
      const foreign = write && ownerDenial(table, write)
      if (foreign !== null) return failedRun(new ProblemError(notOwner), foreign)
      return { result, write, denial, hasReadTime: draft.hasReadTime }
    } catch (error) {
      return failedRun(error, null)
    }
  }

  #runBody(draft: KeyDraft, isUnchanged: boolean): TransactionResult<T> {
    try {
      for (const { lock } of this.#request.watched ?? []) draft.get(lock)
      if (!isUnchanged) return { kind: 'changed' }
      const value = this.#request.body(draft)
      return draft.rejection === null ? { kind: 'done', value } : { kind: 'failed', error: draft.rejection }
    } catch (error) {
      return { kind: 'failed', error: draft.rejection ?? error }
    }
  }

  #writeOf(keys: readonly KeyStep[]): Write | NeedsBarrier | null {
    const locks = keys.filter(({ change }) => change !== null).map(({ lock }) => lock)
    if (locks.length === 0) return null
    checkChanges(keys, this.#context.requiresTtl)
    const { caller, owner } = this.#request
    const auth = keyAuth(this.#context.backend.authorizer, caller, 'store', locks)
    const isOwnerUsed = keys.some(({ change }) => change?.kind === 'create')
    const label = isOwnerUsed ? (owner?.slice(0, limits.labelMax) ?? null) : null
    const command = auth.attachActor({ kind: 'changeLocks', keys, owner: label }, this.#isFresh)
    return command === needsBarrier ? needsBarrier : { command, keys, locks, auth }
  }

  #awaitReadRound(auth: AuthContext): void {
    const { reads } = this.#context.backend
    const passed = (problem: ProblemDetails | null): void => {
      if (problem !== null) return this.#reject(problem)
      this.#isFresh = true
      this.wake()
    }
    if (this.#request.window === undefined) reads.awaitBarrier(auth, passed)
    else
      reads.awaitBarrier(auth, passed, (replica, request) =>
        redisOf(replica).logBarrier.read(request, auth.actorIdentity),
      )
  }

  /** The empty command has no effect, so every failure means that nothing was done. */
  #awaitEntry(replica: ServedReplica, auth: AuthContext): void {
    const { node } = this.#context.backend
    const command: UnstampedCommand = { kind: 'changeLocks', keys: [], owner: null }
    this.#submit(replica, { command, onBehalfOf: auth.actorIdentity }, (result) => {
      if (result.kind !== 'outcome')
        return this.#reject(nothingDone(node, result.kind === 'notDone' ? result.code : 'no_leader', null))
      // With priority, the entry may have overtaken an abandoned write, so a rerun that only reads still needs its barrier.
      if (this.#priority === 'ordinary') this.#isFresh = true
      this.wake()
    })
  }

  /**
   * Returns true if the call may submit a command now. Otherwise it was rejected, or is woken once no earlier call of its
   * identity writes one of its keys.
   */
  #takeTurn(write: Write | null): boolean {
    const queues = this.#writer?.queues ?? this.#admit(write)
    if (queues === null) return false
    if (queues.join(this, write?.locks ?? noKeys)) return true
    if (queues.waiting > waitingMax)
      this.#reject({ code: 'overloaded', detail: 'nothing was done: too many calls are waiting for the same keys' })
    return false
  }

  /** Returns the caller's queues, or rejects the call and returns null. */
  #admit(write: Write | null): Queues | null {
    const auth = write?.auth ?? keyAuth(this.#context.backend.authorizer, this.#request.caller, 'read', noKeys)
    const queues = this.#context.queues.of(auth.identity)
    this.#writer = { admission: new Admission(this.#context.backend.quotas, auth), queues }
    // The quota of calls spares one renewal or release of each key at a time, which is all that a holder needs.
    const isExempt = write !== null && this.#releasesOrExtends && !queues.isBusy(write.locks)
    return isExempt || this.#enter(['calls']) ? queues : null
  }

  /** Counts the call in these pools until it leaves its queues, or rejects it and returns false. */
  #enter(pools: readonly CallPool[]): boolean {
    assert(this.#writer !== null, 'a call has its queues before it submits a command')
    const overQuota = this.#writer.admission.enter(pools)
    if (overQuota !== null) this.#reject(overQuota)
    return overQuota === null
  }

  #leaveQueues(): void {
    const writer = this.#writer
    this.#writer = null
    writer?.admission.leaveAll()
    writer?.queues.leave(this)
  }

  /** Returns true if the window allows the write. Otherwise the call was rejected, or runs again after a refresh. */
  #checkWindow(replica: ServedReplica, { keys }: Write): boolean {
    const { window } = this.#request
    if (window === undefined) return true
    const isLate = !this.#releasesOrExtends && window.timeLeftMs() <= 0
    const isCovered = ({ lock }: KeyStep): boolean => {
      const latest = redisOf(replica).keyWrites.latest(lock)
      return latest === null || window.covers(latest)
    }
    if (!isLate && keys.every(isCovered)) return true
    if (isLate || this.#isWindowFinal) this.#reject(tooLate)
    else
      window.refresh(() => {
        this.#isWindowFinal = window.timeLeftMs() <= 0
        this.wake()
      })
    return false
  }

  #commit(replica: ServedReplica, run: Run<T>, { command, keys, locks, auth }: Write): void {
    const { backend } = this.#context
    // A release or an extension names the revision of its key, so no delay can make it affect a later one.
    const timeLeftMs = this.#releasesOrExtends ? undefined : this.#request.window?.timeLeftMs
    redisOf(replica).logBarrier.invalidate()
    this.#submit(replica, { command, timeLeftMs }, (result) => {
      auth.recordResult(command, result)
      if (result.kind === 'unknown') return this.#finish(result, run.denial)
      if (result.kind === 'notDone') return this.#reject(nothingDone(backend.node, result.code, null))
      this.#isFresh = true
      const outcome = result.result
      if (outcome.kind !== 'rejected') return this.#finishWrite(run, writesAt(redisOf(replica), keys, result.index))
      if (outcome.code === 'conflict' && ++this.#conflicts < conflictsMax) return this.wake()
      // Libraries know what to do if an extension finds another holder, whereas some crash on an error.
      if (outcome.code === 'token_stale' && !this.#hasMetRevocation) {
        this.#hasMetRevocation = true
        return this.wake()
      }
      this.#reject(problemOf(outcome, { auth, backend, isPastBarrier: true, ...keysInput(locks) }))
    })
  }

  #finishWrite({ result, denial }: Run<T>, writes: readonly KeyWrite[]): void {
    const { window } = this.#request
    if (window === undefined || writes.length === 0) this.#finish(result, denial)
    else window.wrote(writes, () => this.#finish(result, denial))
  }

  #submit(
    replica: ServedReplica,
    { command, onBehalfOf, timeLeftMs }: Pick<Submission, 'command' | 'onBehalfOf' | 'timeLeftMs'>,
    settled: (result: CommandResult) => void,
  ): void {
    if (!this.#enter(poolsOf(command))) return
    this.#isSubmitted = true
    const isLate = (): boolean => replica.leader !== null && timeLeftMs !== undefined && timeLeftMs() <= 0
    const respond = (result: CommandResult): boolean => {
      this.#isSubmitted = false
      if (result.kind === 'outcome') this.#hasFreshTime = true
      else if (result.kind === 'unknown' || (result.code === 'no_leader' && !isLate())) this.#rejectWaiters()
      if (this.#isOver) this.#leaveQueues()
      settled(result)
      return true
    }
    replica.call({ command, priority: this.#priority, onBehalfOf, waitMs: 0, timeLeftMs, respond })
  }

  /** During an outage, each waiting call would otherwise begin its own timeout when the call before it has failed. */
  #rejectWaiters(): void {
    const { node } = this.#context.backend
    for (const waiter of this.#writer?.queues.waitersBehind(this) ?? [])
      waiter.#reject(nothingDone(node, 'no_leader', null))
  }

  #reject(problem: ProblemDetails): void {
    this.#finish({ kind: 'failed', error: new ProblemError(problem) }, null)
  }

  #finish(result: TransactionResult<T>, denial: KeyDenial | null): void {
    const { backend, meter } = this.#context
    denial?.auth.recordDenial(denial.problem)
    if (this.#isOver) return
    this.#isOver = true
    this.#leaveQueues()
    meter.count(codeOf(result), performance.now() - this.#since)
    try {
      this.#request.done(result)
    } catch (error) {
      // This runs in the middle of the node's turn, so a bug must fail only this call.
      backend.log.error({ err: error }, 'the result of a key transaction could not be delivered')
    }
  }
}

function redisOf({ redis }: ServedReplica): RedisSupport {
  assert(redis !== null, 'a node that serves Redis keys supports them')
  return redis
}

/** The writes that these steps made in the entry at `index`, unless they have been overwritten. */
function writesAt({ keyWrites }: RedisSupport, keys: readonly KeyStep[], index: number): readonly KeyWrite[] {
  return keys.flatMap(({ lock, change }) => {
    const write = change === null || change.kind === 'delete' ? null : keyWrites.latest(lock)
    return write?.index === index ? [write] : []
  })
}

/** The lock table checks the owner, too, but a write that it would reject must not cost a log entry. */
function ownerDenial(table: LockState, { command, auth }: Write): KeyDenial | null {
  const { by } = command
  if (by === undefined || by.mayOperate) return null
  const stamped = { submittedAt: table.time, ...command }
  const owner = otherOwner(table, stamped, by)
  return owner === null ? null : { auth, problem: { code: 'not_owner', detail: `it belongs to ${owner}` } }
}

function failedRun<T>(error: unknown, denial: KeyDenial | null): Run<T> {
  return { result: { kind: 'failed', error }, write: null, denial, hasReadTime: false }
}

function codeOf(result: TransactionResult<unknown>): ResultCode {
  if (result.kind !== 'failed') return result.kind === 'unknown' ? 'outcome_unknown' : 'ok'
  return result.error instanceof ProblemError ? result.error.problem.code : 'invalid_request'
}
