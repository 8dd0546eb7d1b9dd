// The central property of a lock store, as a fast-check property under tap: whatever the network partitions, crashes and
// pauses, the properties of checker.ts and the simulator's internal checks hold. This file runs it and prints the result.
import type { Test } from 'tap'
import { checkProperty, fc, shrinking } from '../../../support/fast-check.ts'
import { propertyNames } from './checker.ts'
import type { PropertyName } from './checker.ts'
import { Coverage } from './coverage.ts'
import { schedules } from './generator.ts'
import { firstViolated, hasFailed, runSchedule } from './run.ts'
import type { Criteria, Run } from './run.ts'
import type { Schedule } from './schedule.ts'
import { storyOf } from './story.ts'
import { Verdicts } from './verdicts.ts'
import { listInWords } from './words.ts'

/** The run of `npm test`, which takes about 20 CPU seconds. */
export const fixedSeed = 1
export const defaultRuns = 90

const missedMutantAdvice =
  'These schedules did not find the planted bug. They run the nodes without HTTP, client libraries or membership changes. ' +
  'For a bug within that scope, try --minutes.'
/** Shrinking usually takes about ten seconds. The limit leaves room for a busy machine. */
const shrinkingLimitMs = 120_000
const progressIntervalMs = 5000

export interface SearchOptions {
  readonly seed: number
  /** The search ends after this many schedules, or after this time. Either can be Infinity. */
  readonly runs: number
  readonly limitMs?: number
  /** Runs only the schedule with this number, which counts from 1. */
  readonly only?: number | undefined
  /** Judges only this property. */
  readonly property?: PropertyName | undefined
  /** Turns off the simulator's internal checks. */
  readonly isClientsOnly?: boolean
  /** The name of the bug that is planted in this build. */
  readonly mutant?: string | undefined
  readonly skipsShrinking?: boolean
  /** Whether a failure is also printed as a scripted test. */
  readonly printsScript?: boolean
}

export async function checkPartitions(root: Test, options: SearchOptions): Promise<void> {
  // The search has its own limits, and so has shrinking.
  root.setTimeout(0)
  shrinking.limitMs = shrinkingLimitMs
  const title = `Network partitions of a simulated cluster, with seed ${options.seed}`
  await root.test(title, { timeout: 0, diagnostic: false }, (t) => new Search(t, options).run())
}

class ScheduleFailed extends Error {}

class Search {
  readonly #t: Test
  readonly #options: SearchOptions
  readonly #criteria: Criteria
  readonly #verdicts: Verdicts
  readonly #coverage = new Coverage()
  readonly #startedAt = performance.now()
  #progressAt = this.#startedAt
  /** The shortest run so far that shows the failure; null until a schedule fails. */
  #failedRun: Run | null = null

  constructor(t: Test, options: SearchOptions) {
    const { property, isClientsOnly = false } = options
    this.#t = t
    this.#options = options
    this.#criteria = { properties: property === undefined ? propertyNames : [property], isClientsOnly }
    this.#verdicts = new Verdicts(this.#criteria)
  }

  async run(): Promise<void> {
    const { seed, runs, only, skipsShrinking = false } = this.#options
    const property = fc.property(schedules, (schedule) => this.#check(schedule))
    const details = await checkProperty(property, {
      seed,
      numRuns: only === undefined ? Math.min(runs, Number.MAX_SAFE_INTEGER) : 1,
      endOnFailure: skipsShrinking,
      ...(only !== undefined && { path: `${only - 1}` }),
    })
    if (!details.failed) return this.#reportSuccess()
    if (this.#failedRun === null || !(details.errorInstance instanceof ScheduleFailed)) throw details.errorInstance
    if (details.interrupted)
      this.#t.comment('Shrinking has reached its time limit, so a shorter schedule may fail too.')
    this.#reportFailure(this.#failedRun, only ?? this.#coverage.schedules + 1)
  }

  async #check(schedule: Schedule): Promise<void> {
    this.#showProgress(schedule)
    const run =
      this.#failedRun === null
        ? await this.#failureOfDrawn(schedule)
        : await this.#failureLike(this.#failedRun, schedule)
    if (run === null) return
    this.#failedRun = run
    throw new ScheduleFailed()
  }

  /** Runs a schedule that counts toward the verdicts. Returns its run if it fails. */
  async #failureOfDrawn(schedule: Schedule): Promise<Run | null> {
    const { limitMs = Infinity } = this.#options
    const isOver = this.#coverage.schedules > 0 && performance.now() - this.#startedAt >= limitMs
    if (isOver) throw new fc.PreconditionFailure(true)
    const run = await runSchedule(schedule, this.#criteria)
    this.#verdicts.add(run)
    if (!hasFailed(run)) {
      this.#coverage.add(schedule, run.situations)
      return null
    }
    this.#t.comment(`A schedule of ${schedule.steps.length} steps failed.`)
    return run
  }

  /**
   * A simpler schedule counts only if it fails in the same way, so that the story belongs to the verdict. A failure during
   * the steps must stay there, where every client and call is told.
   */
  async #failureLike(failedRun: Run, schedule: Schedule): Promise<Run | null> {
    const property = firstViolated(failedRun)?.property
    const run = await runSchedule(schedule, {
      ...this.#criteria,
      properties: property === undefined ? [] : [property],
      skipsRecovery: failedRun.recovery.length === 0,
    })
    const failsAlike = property === undefined ? run.internalError !== null : firstViolated(run) !== null
    return failsAlike ? run : null
  }

  #showProgress({ steps }: Schedule): void {
    const now = performance.now()
    if (now - this.#progressAt < progressIntervalMs) return
    this.#progressAt = now
    const progress =
      this.#failedRun === null ? `${this.#coverage.schedules} schedules passed` : `Shrinking, at ${steps.length} steps`
    this.#t.comment(`${progress} after ${Math.round((now - this.#startedAt) / 1000)} s`)
  }

  #reportSuccess(): void {
    const t = this.#t
    const coverage = this.#coverage
    const { seed, only, mutant } = this.#options
    this.#verdicts.report(t)
    for (const line of ['', ...coverage.table, '']) t.comment(line)
    if (mutant !== undefined) return t.comment(missedMutantAdvice)
    // What a fresh seed or a shorter run reaches is a matter of chance.
    if (seed !== fixedSeed || only !== undefined || coverage.schedules < defaultRuns) return
    t.same(this.#verdicts.unjudged, [], 'Every property has cases.')
    t.same(coverage.unreached, [], 'Every shape and situation is reached.')
    const shares = { handover: coverage.shareOf('handover'), inPartition: coverage.shareOf('handoverInPartition') }
    t.ok(shares.handover >= 0.8, 'A lock passes on in at least 80% of the schedules.', shares)
    t.ok(shares.inPartition >= 0.4, 'A lock passes on during a partition in at least 40% of the schedules.', shares)
  }

  #reportFailure(run: Run, scheduleNumber: number): void {
    this.#verdicts.report(this.#t)
    const lines = ['', ...storyOf(run), '', `Replay it with: ${replayCommand(this.#options, scheduleNumber)}`]
    const [, ...others] = this.#verdicts.violated
    if (others.length > 0) lines.push(`Add --property NAME to see the violations of ${listInWords(others)}.`)
    if (this.#options.printsScript === true) lines.push('', ...run.cluster.recorder.source.split('\n'))
    else lines.push('Add --script to print it as a test.')
    for (const line of lines) this.#t.comment(line)
  }
}

function replayCommand({ seed, property, isClientsOnly, mutant }: SearchOptions, scheduleNumber: number): string {
  const flags = [`--seed ${seed}`, `--schedule ${scheduleNumber}`]
  if (isClientsOnly === true) flags.push('--clients-only')
  if (property !== undefined) flags.push(`--property ${property}`)
  if (mutant !== undefined) flags.push(`--mutant '${mutant.replaceAll("'", String.raw`'\''`)}'`)
  return `npm test -- partitions ${flags.join(' ')}`
}
