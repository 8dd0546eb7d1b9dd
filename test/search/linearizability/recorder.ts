// Records the history of every lock as its clients see it: the time of each call, and its response. The recorder uses
// no logs or node state, so it works for simulated and real clients.
import { exclusive, linearizeLock, describeViolation } from './lock-model.ts'
import type { LockAction, LockOperation } from './lock-model.ts'
import { RunRecorder } from './run-recorder.ts'

/** A recorded call. If retries of one request get several responses, only the first is recorded. */
export interface RecordedCall {
  answered(action: LockAction): void
}

/** A recorded multi-lock acquire. */
export interface RecordedMultiAcquire {
  /** `tokens` are in the order of the request's locks. */
  granted(tokens: readonly number[]): void
  /** Records a rejection because `lock` was not free. It implies nothing about the request's other locks. */
  refused(lock: string): void
}

interface RecordedOperation {
  action: LockAction
  readonly calledAt: () => number
  returnedAt: number
}

export interface CheckResult {
  /** Descriptions of the lock histories that are not linearizable. */
  readonly broken: readonly string[]
  readonly operations: number
  /** How many locks have a history. */
  readonly checked: number
  /** The number of locks for which the search hit its state limit. */
  readonly undecided: number
}

export class HistoryRecorder {
  readonly runs: RunRecorder
  readonly #now: () => number
  readonly #locks = new Map<string, RecordedOperation[]>()
  readonly #releases = new Map<number, RecordedCall>()
  readonly #firstSeenAt = new Map<number, number>()

  constructor(now: () => number) {
    this.#now = now
    this.runs = new RunRecorder(now)
  }

  /**
   * Records an acquire, including its retries. Until it has a response, it may be granted and end without the client
   * knowing. Pass `requestId` only for a request that is canceled, because the search is faster if the acquires without
   * a response are interchangeable.
   */
  acquire(lock: string, share = exclusive, requestId?: string): RecordedCall {
    return this.#call(lock, { kind: 'acquire', token: null, share, ...(requestId === undefined ? {} : { requestId }) })
  }

  /** Records the cancellation of an acquire, including its retries. */
  cancel(lock: string, requestId: string): RecordedCall {
    return this.#call(lock, { kind: 'cancel', requestId })
  }

  /**
   * A multi-lock is granted atomically, but locks are checked one by one. The recorder expresses atomicity through
   * return times: once any client has seen one of the tokens, the request counts as complete on every lock, even if its
   * own response arrives much later.
   */
  acquireAll(locks: readonly string[]): RecordedMultiAcquire {
    const calledAt = this.#now()
    const parts = locks.map((lock) => {
      const recorded: RecordedOperation = {
        action: { kind: 'acquire', token: null },
        calledAt: () => calledAt,
        returnedAt: Infinity,
      }
      this.#add(lock, recorded)
      return { lock, recorded }
    })
    return {
      granted: (tokens) => {
        const returnedAt = Math.min(this.#now(), ...tokens.map((token) => this.#firstSeenAt.get(token) ?? Infinity))
        for (const [place, { recorded }] of parts.entries())
          Object.assign(recorded, { action: { kind: 'acquire', token: tokens[place] }, returnedAt })
      },
      refused: (busy) => {
        for (const { lock, recorded } of parts) {
          if (lock === busy)
            Object.assign(recorded, { action: { kind: 'acquire', token: 'refused' }, returnedAt: this.#now() })
          else this.#locks.set(lock, this.#locks.get(lock)?.filter((each) => each !== recorded) ?? [])
        }
      },
    }
  }

  /** Records a pause, which may take effect at any later time. */
  pause(lock: string): void {
    this.#call(lock, { kind: 'pause' })
  }

  /** Records that an exclusive holder switches to shared mode. */
  downgrade(lock: string, token: number): RecordedCall {
    return this.#call(lock, { kind: 'downgrade', token, result: null })
  }

  proclaim(lock: string, token: number, revision: number): RecordedCall {
    return this.#call(lock, { kind: 'proclaim', token, revision, result: null })
  }

  /** Records that the grant may expire, but not before `until()`, which is evaluated when the history is checked. */
  endsBy(lock: string, token: number, until: () => number): void {
    this.#add(lock, { action: { kind: 'end', token }, calledAt: until, returnedAt: Infinity })
  }

  /** All releases of one token are one operation, because a retry has no further effect. */
  release(lock: string, token: number): RecordedCall {
    const called = this.#releases.get(token) ?? this.#call(lock, { kind: 'release', token, result: null })
    this.#releases.set(token, called)
    return called
  }

  /** Must be called before the read is sent. A read without a response is not recorded. */
  beginRead(lock: string): RecordedCall {
    const calledAt = this.#now()
    return {
      answered: (action) => {
        this.#add(lock, { action, calledAt: () => calledAt, returnedAt: this.#now() })
        if (action.kind === 'read' && action.result !== null && !this.#firstSeenAt.has(action.result))
          this.#firstSeenAt.set(action.result, this.#now())
      },
    }
  }

  /** Explores about `statesMax` states per lock at most. */
  check(statesMax: number): CheckResult {
    const broken = [...this.runs.broken()]
    let operations = 0
    let undecided = 0
    for (const lock of this.#locks.keys()) {
      const history = this.operationsOf(lock)
      const verdict = linearizeLock(history, statesMax)
      operations += history.length
      if (verdict.kind === 'undecided') undecided++
      if (verdict.kind === 'broken')
        broken.push(`no order explains the history of ${lock}:\n${describeViolation(verdict)}`)
    }
    return { broken, operations, checked: this.#locks.size, undecided }
  }

  operationsOf(lock: string): readonly LockOperation[] {
    const recorded = this.#locks.get(lock) ?? []
    return recorded.flatMap(({ action, calledAt, returnedAt }) => {
      const operation = { action, calledAt: calledAt(), returnedAt }
      const isPendingAcquire = action.kind === 'acquire' && returnedAt === Infinity
      return isPendingAcquire ? [operation, { ...operation, action: { kind: 'endUntold' } }] : [operation]
    })
  }

  #call(lock: string, action: LockAction): RecordedCall {
    const calledAt = this.#now()
    const recorded: RecordedOperation = { action, calledAt: () => calledAt, returnedAt: Infinity }
    this.#add(lock, recorded)
    return {
      answered: (answer) => {
        if (recorded.returnedAt < Infinity) return
        const { action } = recorded
        recorded.action = action.kind === 'acquire' ? { ...action, ...answer } : answer
        recorded.returnedAt = this.#now()
      },
    }
  }

  #add(lock: string, recorded: RecordedOperation): void {
    const history = this.#locks.get(lock)
    if (history === undefined) this.#locks.set(lock, [recorded])
    else history.push(recorded)
  }
}
