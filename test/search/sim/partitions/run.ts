// Runs one schedule: it bootstraps a simulated cluster, executes the steps, lets the cluster recover, and judges the history.
import { asError } from '../../../../src/base/assert.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'
import { judge, propertyNames } from './checker.ts'
import type { Judgment, PropertyName } from './checker.ts'
import { Cluster } from './cluster.ts'
import { recover } from './liveness.ts'
import type { Schedule } from './schedule.ts'
import { SituationObserver } from './situations.ts'
import type { Situation } from './situations.ts'
import { StepRunner } from './steps.ts'
import { timedLine } from './words.ts'

/** What decides whether a schedule fails. */
export interface Criteria {
  readonly properties: readonly PropertyName[]
  /** Turns off the simulator's internal checks. */
  readonly isClientsOnly: boolean
  /** Ends the run after its steps. */
  readonly skipsRecovery?: boolean
}

export const allCriteria: Criteria = { properties: propertyNames, isClientsOnly: false }

export interface Run {
  readonly schedule: Schedule
  readonly cluster: Cluster
  readonly judgments: readonly Judgment[]
  /** The error with which an internal check has ended the run, if any. */
  readonly internalError: Error | null
  readonly situations: ReadonlySet<Situation>
  /** One line for each step that had an effect. */
  readonly steps: readonly string[]
  /** One line for each stage of the recovery. It is empty if the run failed before. */
  readonly recovery: readonly string[]
}

export async function runSchedule(schedule: Schedule, criteria = allCriteria): Promise<Run> {
  const cluster = new Cluster(schedule, criteria)
  const observer = new SituationObserver(cluster)
  const runner = new StepRunner(cluster)
  const recovery: string[] = []
  const runPhase = async (phase: () => Promise<void>) => {
    const internalError = await errorDuring(phase)
    return { internalError, judgments: judge(cluster.history, criteria.properties) }
  }
  const afterSteps = await runPhase(async () => {
    cluster.recorder.script.bootstrap()
    await cluster.viewer.open()
    for (const step of schedule.steps) await runner.execute(step)
  })
  const result =
    hasFailed(afterSteps) || criteria.skipsRecovery === true
      ? afterSteps
      : await runPhase(() => recover(cluster, (sentence) => recovery.push(timedLine(cluster.recorder.now, sentence))))
  return { ...result, schedule, cluster, situations: observer.reached, steps: runner.sentences, recovery }
}

export function hasFailed(run: Pick<Run, 'judgments' | 'internalError'>): boolean {
  return run.internalError !== null || firstViolated(run) !== null
}

/** The first property that the run violates, in the order of checker.ts. */
export function firstViolated({ judgments }: Pick<Run, 'judgments'>): Judgment | null {
  return judgments.find(({ violation }) => violation !== null) ?? null
}

async function errorDuring(phase: () => Promise<void>): Promise<Error | null> {
  try {
    await phase()
    return null
  } catch (error) {
    rethrowHarnessError(error, 'a schedule of network partitions')
    return asError(error)
  }
}
