// Transactions on Redis keys, with optimistic concurrency control. The body runs against this node's lock
// table, which may lag behind the log, and its result is reported only once it is known to be linearizable:
//
// - If the body writes, its changes are submitted with the state of every lock that it touched as a condition. After a
//   conflict it runs again.
// - If it writes nothing or fails, it runs again after a read round.
// - If it reads a TTL, it runs again after an entry that was stamped after the call arrived.
import { limits } from '../api/limits.ts'
import type { ProblemDetails } from '../api/problem.ts'
import type { LockName } from '../base/ids.ts'
import type { KeyCondition, KeyStep } from '../lockfsm/state/command.ts'
import { isConditionMet } from '../lockfsm/views/keys.ts'
import { consumesSpace } from '../node/commands/submission.ts'
import type { CommandResult, UnstampedCommand } from '../node/commands/submission.ts'
import type { ServedReplica } from '../node/node-interface.ts'
import type { Meter, ResultCode } from '../telemetry/metrics.ts'
import type { AuthContext, Caller } from './auth/authorizer.ts'
import { keyAuth, keyDenial, keysInput, maySeeValue } from './auth/key-permissions.ts'
import type { KeyDenial } from './auth/key-permissions.ts'
import { noLeader } from './core/node-status.ts'
import { Rejection } from './core/rejections.ts'
import { checkChanges, KeyDraft } from './key-draft.ts'
import { noKeys } from './key-queues.ts'
import type { KeyQueues, Writer } from './key-queues.ts'
import type { Backend } from './operations/operation.ts'
import { nothingDone, problemOf } from './operations/results.ts'

export { keyLimits } from './key-draft.ts'
export type { Keys } from './key-draft.ts'

/** The state of a key when it was watched. */
export type WatchedKey = KeyCondition

export interface TransactionOptions {
  /** The owner that views show for the keys that the transaction creates. It is cut to 256 characters. */
  readonly owner: string | null
  /** From `watchKeys`. If one of these keys has changed, the result is `changed`. */
  readonly watched?: readonly WatchedKey[] | undefined
  /** The body deletes keys whatever their values are. A rerun then spares a key that another client has just created. */
  readonly deletesByName?: boolean | undefined
}

export type TransactionResult<T> =
  | { readonly kind: 'done'; readonly value: T }
  /** The transaction had no effect. `error` is a Rejection, or what the body threw. */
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
  /** Throws unless the cluster version has keys. */
  checkVersion(): void
}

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
  readonly locks: readonly LockName[]
  readonly auth: AuthContext
}

const conflictsMax = 8
const waitingMax = 10_000

export class KeyTransaction<T> implements Writer {
  queuedFor = noKeys
  readonly #context: KeyContext
  readonly #request: Request<T>
  readonly #since = performance.now()
  /** The table has everything that was committed before the call arrived. */
  #isFresh = false
  /** The table has an entry that was stamped after the call arrived, which implies `#isFresh`. */
  #hasFreshTime = false
  #conflicts = 0
  /** With `deletesByName`: the keys that the first run on a fresh table saw. */
  #deletable: readonly KeyCondition[] | null = null
  /** Set while the call is in the queues of its keys, and counts toward its caller's quota of calls. */
  #writer: AuthContext | null = null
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
    const run = this.#isFresh ? backend.reads.pastBarrier(() => this.#run(replica)) : this.#run(replica)
    const { write } = run
    if (write === null) this.#leaveQueues()
    if (run.hasReadTime && !this.#hasFreshTime) this.#awaitEntry(replica)
    else if (write === null && !this.#isFresh) this.#awaitReadRound()
    else if (write === null) this.#finish(run.result, run.denial)
    else this.#write(replica, run, write)
  }

  /** Reruns come in bursts and a body may be a long script, so they are paced. */
  wake(): void {
    this.#context.backend.node.replica?.reruns.add(() => {
      this.#attempt()
      return false
    })
  }

  #run({ lock: table }: ServedReplica): Run<T> {
    const { authorizer } = this.#context.backend
    const { caller, watched = [] } = this.#request
    try {
      const auth = keyAuth(authorizer, caller, 'begin', noKeys)
      const problem = auth.denial()
      if (problem !== null && authorizer.isEnforced) return failedRun(new Rejection(problem), { auth, problem })
      this.#context.checkVersion()
      const draft = new KeyDraft(table, {
        maySeeValue: (lock, owner) => maySeeValue(auth, lock, owner),
        deletable: this.#deletable,
      })
      const result = this.#runBody(
        draft,
        watched.every((key) => isConditionMet(table, key)),
      )
      const steps = draft.steps()
      if (this.#isFresh && this.#request.deletesByName === true) this.#deletable ??= steps
      // A denial takes precedence over other errors, which could reveal the state of a lock.
      const denial = keyDenial(authorizer, caller, steps)
      if (denial !== null && authorizer.isEnforced) return failedRun(new Rejection(denial.problem), denial)
      const write = result.kind === 'done' ? this.#writeOf(steps) : null
      return { result, write, denial, hasReadTime: draft.hasReadTime }
    } catch (error) {
      // This includes the request for a read barrier, which a failed run gets in any case.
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

  #writeOf(keys: readonly KeyStep[]): Write | null {
    const locks = keys.filter(({ change }) => change !== null).map(({ lock }) => lock)
    if (locks.length === 0) return null
    checkChanges(keys, this.#context.requiresTtl)
    const { caller, owner } = this.#request
    const auth = keyAuth(this.#context.backend.authorizer, caller, 'store', locks)
    const isOwnerUsed = keys.some(({ change }) => change?.kind === 'create')
    const label = isOwnerUsed ? (owner?.slice(0, limits.labelMax) ?? null) : null
    return { command: auth.attachActor({ kind: 'changeLocks', keys, owner: label }), locks, auth }
  }

  #awaitReadRound(): void {
    this.#context.backend.reads.awaitBarrier((problem) => {
      if (problem !== null) return this.#reject(problem)
      this.#isFresh = true
      this.wake()
    })
  }

  /** The empty command has no effect, so every failure means that nothing was done. */
  #awaitEntry(replica: ServedReplica): void {
    const { node } = this.#context.backend
    this.#submit(replica, { kind: 'changeLocks', keys: [], owner: null }, (result) => {
      if (result.kind === 'outcome') this.wake()
      else this.#reject(nothingDone(node, result.kind === 'notDone' ? result.code : 'no_leader', null))
    })
  }

  /** Submits the write once no earlier call of this node writes one of its keys. */
  #write(replica: ServedReplica, run: Run<T>, write: Write): void {
    const { backend, queues } = this.#context
    if (this.#writer === null) {
      const overQuota = consumesSpace(write.command) ? backend.quotas.check(write.auth, 'calls') : null
      if (overQuota !== null) return this.#reject(overQuota)
      this.#writer = write.auth
      backend.quotas.pools.calls.add(write.auth.identity, 1)
    }
    if (queues.join(this, write.locks)) this.#commit(replica, run, write)
    else if (queues.waiting > waitingMax)
      this.#reject({ code: 'overloaded', detail: 'nothing was done: too many calls are waiting for the same keys' })
  }

  #leaveQueues(): void {
    if (this.#writer === null) return
    const { backend, queues } = this.#context
    backend.quotas.pools.calls.add(this.#writer.identity, -1)
    this.#writer = null
    queues.leave(this)
  }

  #commit(replica: ServedReplica, run: Run<T>, { command, locks, auth }: Write): void {
    const { backend } = this.#context
    this.#submit(replica, command, (result) => {
      auth.recordResult(command, result)
      if (result.kind === 'unknown') return this.#finish(result, run.denial)
      if (result.kind === 'notDone') return this.#reject(nothingDone(backend.node, result.code, null))
      const outcome = result.result
      if (outcome.kind !== 'refused') return this.#finish(run.result, run.denial)
      if (outcome.code === 'conflict' && ++this.#conflicts < conflictsMax) return this.wake()
      this.#reject(problemOf(outcome, { auth, backend, ...keysInput(locks) }))
    })
  }

  #submit(replica: ServedReplica, command: UnstampedCommand, settled: (result: CommandResult) => void): void {
    this.#isSubmitted = true
    const respond = (result: CommandResult): boolean => {
      this.#isSubmitted = false
      if (result.kind === 'outcome') this.#isFresh = this.#hasFreshTime = true
      else if (result.kind === 'unknown' || result.code === 'no_leader') this.#rejectWaiters()
      if (this.#isOver) this.#leaveQueues()
      settled(result)
      return true
    }
    replica.call({ command, waitMs: 0, respond })
  }

  /** During an outage, each waiting call would otherwise begin its own timeout when the call before it has failed. */
  #rejectWaiters(): void {
    const { backend, queues } = this.#context
    for (const waiter of queues.waitersBehind(this)) waiter.#reject(nothingDone(backend.node, 'no_leader', null))
  }

  #reject(problem: ProblemDetails): void {
    this.#finish({ kind: 'failed', error: new Rejection(problem) }, null)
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

function failedRun<T>(error: unknown, denial: KeyDenial | null): Run<T> {
  return { result: { kind: 'failed', error }, write: null, denial, hasReadTime: false }
}

function codeOf(result: TransactionResult<unknown>): ResultCode {
  if (result.kind !== 'failed') return result.kind === 'unknown' ? 'outcome_unknown' : 'ok'
  return result.error instanceof Rejection ? result.error.problem.code : 'invalid_request'
}
