// The part of the reference model (model.ts) for job runs: one list of all attempts ever made. Runs are evicted
// only while a node announces that it has no memory.
import type { ForgetRuns } from '../../../src/lockfsm/state/command.ts'
import type { LockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import type { ModelRequest, ExpectedResult } from './model-records.ts'

interface RunAttempt {
  readonly grant: ModelRequest
  how: 'done' | 'failed' | 'lost' | 'late' | 'givenUp'
  readonly lackedOutcome: boolean
}

export class RunModel {
  private made: RunAttempt[] = []
  private readonly takeSequence: () => void

  constructor(takeSequence: () => void) {
    this.takeSequence = takeSequence
  }

  rejection(lock: string, options: LockOptions): ExpectedResult | null {
    const last = this.last({ lock, options })
    if (last === undefined) return null
    if (last.how === 'done' || last.how === 'late') return { kind: 'rejected', code: 'already_done' }
    if (last.how === 'givenUp') return { kind: 'rejected', code: 'attempts_exhausted' }
    const { attempt = 0, options: asked } = last.grant
    return attempt < (asked.once?.maxAttempts ?? 0) ? null : { kind: 'rejected', code: 'attempts_exhausted' }
  }

  begin(grant: ModelRequest): void {
    if (grant.options.once !== null) grant.attempt = (this.last(grant)?.grant.attempt ?? 0) + 1
  }

  end(grant: ModelRequest, how: RunAttempt['how']): void {
    const isKnown = grant.isUsed || grant.attempts.length > 0
    if (grant.options.once === null || (how === 'lost' && !isKnown)) return
    this.made.push({ grant, how, lackedOutcome: how === 'givenUp' })
    this.takeSequence()
  }

  finishLate(token: number, holders: readonly ModelRequest[]): boolean {
    const made = this.made.find(({ grant }) => grant.token === token)
    if (made === undefined || made !== this.last(made.grant)) return false
    if (made.how === 'lost' && !holders.some((holder) => nameOf(holder) === nameOf(made.grant))) {
      made.how = 'late'
      this.takeSequence()
    }
    return made.how === 'late'
  }

  /** The state of the run that this token has released without an outcome, or null if there is no such run. */
  givenUpBy(token: number): RunAttempt['how'] | null {
    return this.made.find(({ grant, lackedOutcome }) => lackedOutcome && grant.token === token)?.how ?? null
  }

  finishGivenUp(token: number): void {
    const made = this.made.find(({ grant, how }) => how === 'givenUp' && grant.token === token)
    if (made === undefined) return
    made.how = 'late'
    this.takeSequence()
  }

  forget({ lock, run }: ForgetRuns): ExpectedResult {
    const gone = this.made.filter(({ grant }) => grant.lock === lock && (run === null || nameOf(grant) === run))
    this.made = this.made.filter((made) => !gone.includes(made))
    return { kind: 'runsForgotten', forgotten: new Set(gone.map(({ grant }) => nameOf(grant))).size }
  }

  /** Evicts every run that has no holder or waiter, and from version 11 on is not the one of its job that began last. */
  evict(requests: readonly ModelRequest[], version: number): void {
    const isFirstAttempt = (made: RunAttempt) => this.made.find(({ grant }) => isSameRun(grant, made.grant)) === made
    const lastBegunOf = (lock: string) => this.made.findLast((made) => made.grant.lock === lock && isFirstAttempt(made))
    const latest = version < 11 ? [] : this.made.flatMap(({ grant }) => lastBegunOf(grant.lock)?.grant ?? [])
    this.made = this.made.filter(({ grant }) => [...requests, ...latest].some((each) => isSameRun(each, grant)))
  }

  private last(asked: { lock: string; options: LockOptions }): RunAttempt | undefined {
    return this.made.findLast(({ grant }) => grant.lock === asked.lock && nameOf(grant) === nameOf(asked))
  }
}

const nameOf = ({ options }: { options: LockOptions }) => options.once?.run
const isSameRun = (a: ModelRequest, b: ModelRequest) => a.lock === b.lock && nameOf(a) === nameOf(b)
