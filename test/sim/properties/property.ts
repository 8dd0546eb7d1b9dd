// The central property of a lock store, as a fast-check property under tap: whatever the network partitions, crashes and
// pauses, the properties of checker.ts and the simulator's internal checks hold. This file runs it and prints the result.
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Test } from 'tap'
import { fc, shrinking } from '../../support/fast-check.ts'
import { shortenWarmUp } from '../engine/compiler.ts'
import { properties } from './checker.ts'
import { Coverage } from './coverage.ts'
import { schedules } from './generator.ts'
import { runSchedule } from './run.ts'
import type { Schedule } from './schedule.ts'

/** The run of `npm test`, which takes about 20 CPU seconds. */
export const fixedSeed = 1
export const defaultRuns = 120

const missedMutantAdvice =
  'These schedules did not find the planted bug. They run the nodes without HTTP, client libraries or membership changes. ' +
  'For a bug within that scope, try --minutes.'
/** Shrinking usually takes about ten seconds. The limit leaves room for a busy machine. */
const shrinkingLimitMs = 120_000
const progressIntervalMs = 5000

export interface Search {
  readonly seed: number
  /** The search ends after this many schedules, or after this time. Either can be Infinity. */
  readonly runs: number
  readonly limitMs?: number
  /** Runs only the schedule with this number, which counts from 1. */
  readonly only?: number | undefined
  /** The name of the bug that is planted in this build. */
  readonly mutant?: string | undefined
  /** Whether a failure is also printed as a scripted test. */
  readonly printsScript?: boolean
}

export async function checkPartitions(root: Test, search: Search): Promise<void> {
  shortenWarmUp()
  // The search has its own limits, and so has shrinking.
  root.setTimeout(0)
  shrinking.limitMs = shrinkingLimitMs
  const title = `Network partitions of a simulated cluster, with seed ${search.seed}`
  await root.test(title, { timeout: 0, diagnostic: false }, (t) => checkSchedules(t, search))
}

async function checkSchedules(t: Test, search: Search): Promise<void> {
  const coverage = new Coverage()
  const details = await fc.check(propertyFor(t, search, coverage), {
    seed: search.seed,
    numRuns: search.only === undefined ? Math.min(search.runs, Number.MAX_SAFE_INTEGER) : 1,
    ...(search.only !== undefined && { path: `${search.only - 1}` }),
  })
  if (!details.failed) return reportSuccess(t, search, coverage)
  if (details.counterexample === null || !(details.errorInstance instanceof ScheduleFailed)) throw details.errorInstance
  if (details.interrupted) t.comment('Shrinking has reached its time limit, so a shorter schedule may fail too.')
  // The path begins with the index of the schedule, and continues with the steps of its shrinking.
  const only = Number.parseInt(details.counterexamplePath) + 1
  reportFailure(t, { ...search, only }, details.counterexample[0])
}

class ScheduleFailed extends Error {}

function propertyFor(t: Test, { limitMs = Infinity }: Search, coverage: Coverage): fc.IAsyncProperty<[Schedule]> {
  const startedAt = performance.now()
  let progressAt = startedAt
  let isShrinking = false
  return fc.asyncProperty(schedules, async (schedule) => {
    // A schedule runs synchronously. Output and signals get their turn between two schedules.
    await nextTurn()
    const now = performance.now()
    const isOver = !isShrinking && coverage.schedules > 0 && now - startedAt >= limitMs
    if (isOver) throw new fc.PreconditionFailure(true)
    if (now - progressAt >= progressIntervalMs) {
      progressAt = now
      const progress = isShrinking
        ? `Shrinking, at ${schedule.steps.length} steps`
        : `${coverage.schedules} schedules passed`
      t.comment(`${progress} after ${Math.round((now - startedAt) / 1000)} s`)
    }
    const { failure, situations } = runSchedule(schedule)
    if (failure === null) {
      if (!isShrinking) coverage.add(schedule, situations)
      return
    }
    if (!isShrinking) t.comment(`A schedule of ${schedule.steps.length} steps failed, and is being shrunk.`)
    isShrinking = true
    throw new ScheduleFailed(failure.description)
  })
}

function reportSuccess(t: Test, search: Search, coverage: Coverage): void {
  for (const { statement } of Object.values(properties)) t.pass(statement)
  t.pass("The simulator's internal checks of Raft, the disks and the lock table hold.")
  for (const line of ['', ...coverage.table, '']) t.comment(line)
  if (search.mutant !== undefined) return t.comment(missedMutantAdvice)
  // What a fresh seed or a shorter run reaches is a matter of chance.
  if (search.seed !== fixedSeed || search.only !== undefined || coverage.schedules < defaultRuns) return
  t.same(coverage.unreached, [], 'Every shape and situation is reached.')
  const shares = { handover: coverage.shareOf('handover'), inPartition: coverage.shareOf('handoverInPartition') }
  t.ok(shares.handover >= 0.8, 'A lock passes on in at least 80% of the schedules.', shares)
  t.ok(shares.inPartition >= 0.4, 'A lock passes on during a partition in at least 40% of the schedules.', shares)
}

function reportFailure(t: Test, search: Search, shrunk: Schedule): void {
  const { failure, cluster } = runSchedule(shrunk)
  if (failure === null)
    throw new Error('The shrunk schedule passed when it ran again, so the simulator is not deterministic.')
  const { statement, description, setting, steps, recovery } = failure
  t.fail(statement ?? 'An internal check failed.', { diagnostic: false })
  const lines = [
    description,
    '',
    setting,
    `The shrunk schedule has ${steps.length} ${steps.length === 1 ? 'step' : 'steps'}:`,
    ...steps,
    ...(recovery.length > 0
      ? ['The violation follows in the recovery, with which every schedule ends:', ...recovery]
      : []),
    '',
    `Replay it with: ${replayCommand(search)}`,
    ...(search.printsScript === true
      ? ['', ...cluster.recorder.source.split('\n')]
      : ['Add --script to print it as a test.']),
  ]
  for (const line of lines) t.comment(line)
}

function replayCommand({ seed, only, mutant }: Search): string {
  const planted = mutant === undefined ? '' : ` --mutant '${mutant.replaceAll("'", String.raw`'\''`)}'`
  return `npm test -- partitions --seed ${seed} --schedule ${only}${planted}`
}
