// Bounds the time that one caller can take from the cron thread. A question normally takes milliseconds, but the search
// for a time that never comes can take minutes, as when daylight saving time skips all times of an expression.
//
// Such a question is interrupted. Its scheduler will retry, so its schedule gets a cooldown that doubles each time. Its
// lane gets a short one, so that other lanes keep a share of the thread even if each question has a new expression.
// The rejection is never permanent, because a node that is starved of CPU time can interrupt a good expression.
import { Script, createContext } from 'node:vm'
import type { Answer, Question } from './next-run.ts'
import { RecentMap } from './recent-map.ts'
import { scheduleKeyOf } from './schedule-cache.ts'

const questionMaxMs = 1000
const cooldownMaxMs = 10 * 60_000
const cooldownsMax = 1000

/** A message to the thread. */
export interface CronTask {
  readonly question: Question
  readonly lane: string
}

/** A message from the thread. */
export interface CronResult {
  readonly answer: Answer
  readonly wasInterrupted: boolean
}

export interface CronTimeLimitDeps {
  /** Returns null if the time has run out. */
  readonly answerWithin: (question: Question, limitMs: number) => Answer | null
  readonly now: () => number
  /** The CPU time that the process has used. */
  readonly cpuMs: () => number
}

interface Cooldown {
  readonly since: number
  readonly durationMs: number
}

const slowSchedule: Answer = {
  problem: {
    code: 'overloaded',
    detail: `nothing was done: the cron expression took more than ${questionMaxMs} ms to evaluate; if this persists, check that its times exist in its time zone`,
  },
}

const slowLane: Answer = {
  problem: {
    code: 'overloaded',
    detail: 'nothing was done: another cron expression of this identity has just taken too long to evaluate; try again',
  },
}

export class CronTimeLimit {
  readonly #deps: CronTimeLimitDeps
  readonly #lanes = new RecentMap<Cooldown>(cooldownsMax)
  /** The keys include the lane, so that one identity cannot cause a cooldown for another. */
  readonly #schedules = new RecentMap<Cooldown>(cooldownsMax)

  constructor(deps: CronTimeLimitDeps) {
    this.#deps = deps
  }

  evaluate({ question, lane }: CronTask): CronResult {
    const { cron, timeZone = 'UTC' } = question
    const key = `${lane} ${scheduleKeyOf({ cron, timeZone })}`
    const cooldown = this.#schedules.get(key)
    if (this.#isActive(cooldown)) return { answer: slowSchedule, wasInterrupted: false }
    if (this.#isActive(this.#lanes.get(lane))) return { answer: slowLane, wasInterrupted: false }

    const answer = this.#answer(question)
    if (answer !== null) {
      this.#schedules.delete(key)
      return { answer, wasInterrupted: false }
    }
    const since = this.#deps.now()
    const durationMs = Math.min(cooldownMaxMs, 2 * (cooldown?.durationMs ?? questionMaxMs))
    this.#schedules.set(key, { since, durationMs })
    this.#lanes.set(lane, { since, durationMs: questionMaxMs })
    return { answer: slowSchedule, wasInterrupted: true }
  }

  /** A question gets a second attempt if the process was paused or waited for a CPU during most of the first. */
  #answer(question: Question): Answer | null {
    const { answerWithin, cpuMs } = this.#deps
    const cpuBeforeMs = cpuMs()
    const answer = answerWithin(question, questionMaxMs)
    if (answer !== null) return answer
    const wasStarved = cpuMs() - cpuBeforeMs < questionMaxMs / 2
    return wasStarved ? answerWithin(question, questionMaxMs) : null
  }

  #isActive(cooldown: Cooldown | undefined): boolean {
    return cooldown !== undefined && this.#deps.now() < cooldown.since + cooldown.durationMs
  }
}

const context = createContext()
const script = new Script('compute()')

/** Interrupts `compute` at the limit, and then returns null. Ending the thread instead would lose its cache. */
export function computeWithin<Result>(compute: () => Result, limitMs: number): Result | null {
  context['compute'] = compute
  try {
    return script.runInContext(context, { timeout: limitMs })
  } catch (error) {
    if (Object(error).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return null
    throw error
  }
}
