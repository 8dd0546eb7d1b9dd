// Bounds the time that one caller can take from the cron thread. A question normally takes milliseconds, but the search
// for a time that never comes can take minutes, as when daylight saving time skips all times of an expression.
//
// Such a question is interrupted. Its scheduler will retry, so its schedule gets a cooldown that doubles each time. Its
// lane gets a short one, so that other lanes keep a share of the thread even if each question has a new expression.
// The rejection is never permanent, because a node that is starved of CPU time can interrupt a good expression.
import type { Answer, Question } from './next-run.ts'
import { RecentMap } from './recent-map.ts'
import { scheduleKeyOf } from './schedule-cache.ts'

const questionMaxMs = 1000
export const tickMs = 100
const cooldownMaxMs = 10 * 60_000
const cooldownsMax = 1000

export interface CronTask {
  readonly question: Question
  readonly lane: string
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

export class Cooldowns {
  readonly #now: () => number
  readonly #lanes = new RecentMap<Cooldown>(cooldownsMax)
  readonly #schedules = new RecentMap<Cooldown>(cooldownsMax)

  constructor(now: () => number) {
    this.#now = now
  }

  /** Returns null if the task may be evaluated. */
  rejectionOf(task: CronTask): Answer | null {
    const cooldown = this.#schedules.get(keyOf(task))
    if (this.#isActive(cooldown)) return slowSchedule
    return this.#isActive(this.#lanes.get(task.lane)) ? slowLane : null
  }

  /** Starts the cooldowns after an interruption, and returns the task's rejection. */
  start(task: CronTask): Answer {
    const key = keyOf(task)
    const since = this.#now()
    const durationMs = Math.min(cooldownMaxMs, 2 * (this.#schedules.get(key)?.durationMs ?? questionMaxMs))
    this.#schedules.set(key, { since, durationMs })
    this.#lanes.set(task.lane, { since, durationMs: questionMaxMs })
    return slowSchedule
  }

  reset(task: CronTask): void {
    this.#schedules.delete(keyOf(task))
  }

  #isActive(cooldown: Cooldown | undefined): boolean {
    return cooldown !== undefined && this.#now() < cooldown.since + cooldown.durationMs
  }
}

/** The key includes the lane, so that one identity cannot cause a cooldown for another. */
function keyOf({ lane, question }: CronTask): string {
  return `${lane} ${scheduleKeyOf(question)}`
}

/** The time of one question. It is counted in ticks of a timer, so that a pause of the event loop costs only one tick. */
export class TimeBudget {
  readonly #cpuMs: () => number
  readonly #cpuBeforeMs: number
  #usedMs = 0

  /** `cpuMs` returns the CPU time that the process has used. */
  constructor(cpuMs: () => number) {
    this.#cpuMs = cpuMs
    this.#cpuBeforeMs = cpuMs()
  }

  /** Returns whether time remains. The limit doubles if the process has mostly waited for a CPU. */
  tick(): boolean {
    this.#usedMs += tickMs
    const wasStarved = this.#cpuMs() - this.#cpuBeforeMs < questionMaxMs / 2
    return this.#usedMs < (wasStarved ? 2 * questionMaxMs : questionMaxMs)
  }
}
