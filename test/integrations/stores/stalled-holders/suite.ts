// Judges a guard by its totals. A former holder is stalled before each of its steps in turn, a successor runs wholly or
// in part, and the former holder resumes. See README.md.
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import type { Test } from 'tap'
import type { Adapter, Holder } from './adapter.ts'
import { Turn } from './turn.ts'

/** Tokens have 16 digits after a restore. These two are equal if they are rounded to 15. */
const formerToken = 1_798_950_000_000_012
const successorToken = formerToken + 1

/** The amounts differ, so that the total shows which increments were stored. */
const amounts = { earlier: 1, former: 10, successor: 100 }

/** The time that a holder gets beyond `blocksForMs`, for its own work on a busy machine. */
const allowanceMs = 10_000
const pollMs = 10

interface JudgeOptions {
  /** The most histories of a guard that wait for its store's timeout. Default: one for each step at which it blocks. */
  readonly endlessStallsMax?: number
}

/** Tests that no history makes any of the guards lose an update, store a rejected one, or block a successor. */
export async function judgeGuards(t: Test, adapters: readonly Adapter[], options: JudgeOptions = {}): Promise<void> {
  // One guard runs at a time, because `isHolderWaiting` may see the holders of a whole server.
  const trials: Trial[] = []
  for (const adapter of adapters) {
    const trial = await Trial.open(t, adapter)
    await trial.interleave()
    trials.push(trial)
  }
  // These histories mostly wait for the stores' timeouts, so all guards run together.
  await Promise.all(trials.map((trial) => trial.stallWithoutEnd(options.endlessStallsMax)))
  for (const { adapter, violation, histories, rejections } of trials) {
    t.equal(violation, null, `${adapter.name}: the totals are right in ${histories} histories`)
    t.ok(rejections > 0, `${adapter.name}: the guard met a stale token`)
  }
}

/** Describes the first history that goes wrong, or returns null. It shows that the suite notices an unsafe pattern. */
export async function findViolation(t: Test, adapter: Adapter): Promise<string | null> {
  const trial = await Trial.open(t, adapter)
  await trial.interleave()
  await trial.stallWithoutEnd()
  return trial.violation
}

interface History {
  /** Whether the former holder has already stored an increment with its token. */
  readonly hasWritten: boolean
  /** The number of steps that the former holder takes before it stalls. */
  readonly formerSteps: number
  /** The number of steps that the successor takes before the former holder resumes. */
  readonly successorSteps: number
  /** Whether the former holder stays stalled while it blocks its successor. */
  readonly isEndless: boolean
}

type Progress = 'stalled' | 'blocked' | 'ended'

/** All histories of one guard. It stops at the first violation. */
class Trial {
  readonly adapter: Adapter
  violation: string | null = null
  histories = 0
  rejections = 0
  readonly #former: Holder
  readonly #successor: Holder
  /** The histories in which the former holder blocked its successor. */
  readonly #blocking: History[] = []

  static async open(t: Test, adapter: Adapter): Promise<Trial> {
    const [former, successor] = await Promise.all([adapter.openHolder(t, 'former'), adapter.openHolder(t, 'successor')])
    // The first increment of a holder has additional steps, such as connecting.
    for (const holder of [former, successor]) {
      const resource = await createCounter(adapter)
      await holder.increment({ resource, token: 1, amount: 1, step: async () => {} })
    }
    return new Trial(adapter, { former, successor })
  }

  private constructor(adapter: Adapter, { former, successor }: Readonly<Record<'former' | 'successor', Holder>>) {
    this.adapter = adapter
    this.#former = former
    this.#successor = successor
  }

  /** Plays every pair of positions. A former holder that blocks its successor resumes at once. */
  async interleave(): Promise<void> {
    for (const hasWritten of [false, true]) {
      for (let formerSteps = 0; this.violation === null; formerSteps++) {
        const hasStalled = await this.#overtake({ hasWritten, formerSteps })
        if (!hasStalled) break
      }
    }
  }

  /** Repeats the histories in which the successor was blocked, and leaves it to the store to end that. */
  async stallWithoutEnd(historiesMax = Infinity): Promise<void> {
    for (const history of this.#blocking.filter(({ hasWritten }) => hasWritten).slice(0, historiesMax)) {
      if (this.violation === null) await this.#play({ ...history, successorSteps: Infinity, isEndless: true })
    }
  }

  /** Lets the successor get further in each history. Returns false if the former holder has no such step to stall at. */
  async #overtake(position: Pick<History, 'hasWritten' | 'formerSteps'>): Promise<boolean> {
    for (let successorSteps = 1; this.violation === null; successorSteps++) {
      const history = { ...position, successorSteps, isEndless: false }
      const { former, successor } = await this.#play(history)
      if (former === 'ended') return false
      if (successor === 'blocked') this.#blocking.push(history)
      if (successor !== 'stalled') break
    }
    return true
  }

  /** Plays one history, and returns how far each holder had come when the former holder resumed. */
  async #play(history: History): Promise<{ former: Progress; successor: Progress }> {
    this.histories++
    const resource = await createCounter(this.adapter)
    if (history.hasWritten)
      await this.#former.increment({ resource, token: formerToken, amount: amounts.earlier, step: async () => {} })

    const former = new Turn(this.#former, { resource, token: formerToken, amount: amounts.former }, history.formerSteps)
    const formerProgress = await this.#await(former, { history, canBeBlocked: false })
    const increment = { resource, token: successorToken, amount: amounts.successor }
    const successor = new Turn(this.#successor, increment, history.successorSteps)
    const successorProgress = await this.#await(successor, { history, canBeBlocked: !history.isEndless })
    former.resume()
    await this.#await(former, { history, canBeBlocked: true })
    successor.resume()
    await Promise.all([former, successor].map((turn) => this.#await(turn, { history, canBeBlocked: false })))

    await this.#judge(history, { resource, former, successor })
    return { former: formerProgress, successor: successorProgress }
  }

  /** Waits until a holder has stalled or ended. Time is counted in polls, which a busy machine cannot inflate. */
  async #await(turn: Turn, { history, canBeBlocked }: { history: History; canBeBlocked: boolean }): Promise<Progress> {
    const limitMs = this.adapter.blocksForMs + allowanceMs
    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += pollMs) {
      if (turn.state === 'running') await Promise.race([turn.changed(), setTimeout(pollMs)])
      if (turn.state !== 'running') return turn.state
      if (canBeBlocked && (await this.adapter.isHolderWaiting?.())) return 'blocked'
    }
    this.#report(history, `a holder was still blocked after ${limitMs} ms: the one with token ${turn.token}`)
    return 'blocked'
  }

  async #judge(history: History, turns: { resource: string; former: Turn; successor: Turn }): Promise<void> {
    const former = turns.former.result
    const successor = turns.successor.result
    if (former === 'stale') this.rejections++
    if (successor !== 'acknowledged') return this.#report(history, `the successor ended with: ${String(successor)}`)
    // A store may close the connection of a holder that blocks it.
    if (former instanceof Error && !history.isEndless)
      return this.#report(history, `the former holder ended with: ${String(former)}`)

    let acknowledged = amounts.successor
    if (history.hasWritten) acknowledged += amounts.earlier
    if (former === 'acknowledged') acknowledged += amounts.former
    const stored = await this.adapter.readCounter(turns.resource)
    if (stored !== acknowledged) this.#report(history, `acknowledged ${acknowledged}, stored ${stored}`)
  }

  #report({ hasWritten, formerSteps, successorSteps }: History, what: string): void {
    const increment = hasWritten ? 'second' : 'first'
    const former = `the former holder stalled after ${formerSteps} steps of its ${increment} increment`
    const successor = successorSteps === Infinity ? 'all' : `up to ${successorSteps}`
    this.violation ??= `${what} (${former}, and the successor took ${successor} steps)`
  }
}

async function createCounter(adapter: Adapter): Promise<string> {
  const resource = `counter-${randomBytes(8).toString('hex')}`
  await adapter.createCounter?.(resource)
  return resource
}
