// A job whose schedulers follow the pure rules, and whose work takes no time. The lock table stores its announcements.
import assert from 'node:assert/strict'
import { asLockName } from '../../../src/base/ids.ts'
import type { ScheduleExpression } from '../../../src/base/schedule-expression.ts'
import { createStoredParser } from '../../../src/client/recipes/jobs/timetable.ts'
import { announceSchedule } from '../../../src/lockfsm/rules/schedules.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { isOverdue, viewJob } from '../../../src/lockfsm/views/jobs.ts'
import { closeRun, decide, initialProgress, upcomingStarts } from '../../../src/scheduling/jobs/decision.ts'
import type { Progress } from '../../../src/scheduling/jobs/decision.ts'
import type { History, RunInfo } from '../../../src/scheduling/jobs/history.ts'
import type { Plan } from '../../../src/scheduling/jobs/plan.ts'
import type { ScheduleWarning } from '../../../src/scheduling/jobs/warnings.ts'

const lock = asLockName('job')

interface Scheduler {
  readonly plan: Plan
  progress: Progress
  wakeAt: number
}

export class DeployedJob {
  now: number
  /** The scheduled times of the runs, in the order of their execution. */
  readonly executed: number[] = []
  readonly missed: string[] = []
  schedulers: Scheduler[] = []
  /** Whether a scheduler ends as soon as it has executed a run, before it announces the next. */
  endsAfterRun = false
  readonly #warnings = new Map<string, ScheduleWarning>()
  readonly #runs: RunInfo[] = []
  readonly #state = createState(defaultLimits)
  readonly #parse: Plan['parse']

  constructor({ now, parse = createStoredParser() }: { now: number; parse?: Plan['parse'] }) {
    this.now = now
    this.#state.version = newestClusterVersion
    this.#parse = parse
  }

  get isOverdue(): boolean {
    return isOverdue({ schedule: viewJob(this.#state, lock).schedule, isPaused: false }, this.now)
  }

  /** Returns the distinct warnings since the last call. */
  takeWarnings(): readonly ScheduleWarning[] {
    const warnings = [...this.#warnings.values()]
    this.#warnings.clear()
    return warnings
  }

  /** Starts a scheduler beside the others, and returns the three times that it would print. */
  add(cron: string, settings: Partial<Plan> = {}): readonly number[] {
    const expression = { cron, timeZone: 'UTC' }
    const plan: Plan = {
      timetable: this.#parse(expression) ?? assert.fail(`${cron} is invalid`),
      expression,
      parse: this.#parse,
      startOf: (planned) => planned,
      startedAt: this.now,
      catchUpMs: undefined,
      startDeadlineMs: Infinity,
      ...settings,
    }
    const printed = upcomingStarts(plan, this.#history(), { now: this.now, count: 3 })
    const scheduler = { plan, progress: initialProgress(plan), wakeAt: this.now }
    this.schedulers.push(scheduler)
    this.#decide(scheduler)
    return printed
  }

  /** Replaces all schedulers at once. */
  deploy(cron: string, settings: Partial<Plan> = {}): readonly number[] {
    this.schedulers = []
    return this.add(cron, settings)
  }

  /** All schedulers read the job whenever one of them wakes up, and every `pollMs`. */
  runUntil(end: number, { pollMs = Infinity } = {}): void {
    while (this.now < end) {
      this.now = Math.min(end, this.now + pollMs, ...this.schedulers.map(({ wakeAt }) => wakeAt))
      for (const scheduler of this.schedulers) this.#decide(scheduler)
    }
  }

  announce(dueAt: number | null, expression: ScheduleExpression | null): void {
    announceSchedule(this.#state, { kind: 'announceSchedule', lock, dueAt, expression: expression ?? undefined })
  }

  #decide(scheduler: Scheduler): void {
    const { plan, progress } = scheduler
    const decision = decide(plan, progress, { now: this.now, history: this.#history(), isStopping: false })
    scheduler.progress = decision.progress
    scheduler.wakeAt = decision.wakeAt
    this.missed.push(...decision.missed.flatMap(({ runs }) => runs))
    for (const warning of decision.warnings) this.#warnings.set(JSON.stringify(warning), warning)
    if (decision.announce !== undefined) this.announce(decision.announce, plan.expression)
    if (decision.request === null) return
    const { run: name } = decision.request
    assert(!this.executed.includes(Date.parse(name)), `the completed run ${name} was requested`)
    this.executed.push(Date.parse(name))
    const at = new Date(this.now).toISOString()
    this.#runs.unshift({ name, state: 'done', token: this.executed.length, startedAt: at, endedAt: at })
    scheduler.progress = closeRun(scheduler.progress, name)
    if (this.endsAfterRun) this.schedulers = this.schedulers.filter((other) => other !== scheduler)
    else this.#decide(scheduler)
  }

  #history(): History {
    return { runs: this.#runs, schedule: this.#schedule(), isPartial: false }
  }

  #schedule(): History['schedule'] {
    const { schedule } = viewJob(this.#state, lock)
    if (schedule === null) return null
    const dueAt = new Date(schedule.dueAt).toISOString()
    return { ...schedule, dueAt }
  }
}
