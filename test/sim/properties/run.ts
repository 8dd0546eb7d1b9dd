// Runs one schedule: it bootstraps a simulated cluster, executes the steps, lets the cluster recover, and checks the history.
import { asError } from '../../../src/base/assert.ts'
import { rethrowHarnessError } from '../../support/harness-error.ts'
import { violationsIn } from './checker.ts'
import { Cluster } from './cluster.ts'
import { conditions } from './schedule.ts'
import type { Schedule } from './schedule.ts'
import { SituationObserver } from './situations.ts'
import type { Situation } from './situations.ts'
import { StepRunner } from './steps.ts'
import { listInWords, timedLine, timeInWords } from './words.ts'

export interface Failure {
  /** The property that does not hold; null if one of the simulator's internal checks has failed. */
  readonly statement: string | null
  readonly description: string
  /** Describes the cluster and its clients. */
  readonly setting: string
  /** One line for each step that had an effect. */
  readonly steps: readonly string[]
  /** The stages of the recovery that preceded the failure, if it came only after the steps. */
  readonly recovery: readonly string[]
}

export interface Run {
  readonly failure: Failure | null
  readonly situations: ReadonlySet<Situation>
  readonly cluster: Cluster
}

export function runSchedule(schedule: Schedule): Run {
  const cluster = new Cluster(schedule)
  const observer = new SituationObserver(cluster)
  const runner = new StepRunner(cluster)
  const recovery: string[] = []
  const violation =
    violationDuring(cluster, () => {
      cluster.recorder.script.bootstrap()
      for (const step of schedule.steps) runner.execute(step)
    }) ??
    violationDuring(cluster, () =>
      cluster.recover((sentence) => recovery.push(timedLine(cluster.recorder.now, sentence))),
    )
  if (violation === null) return { failure: null, situations: observer.reached, cluster }
  const failure = { ...violation, setting: settingInWords(schedule), steps: runner.sentences, recovery }
  return { failure, situations: new Set(), cluster }
}

/** Runs one phase. A violation that the clients can see is preferred to the internal check that ended the phase. */
function violationDuring(cluster: Cluster, phase: () => void): Pick<Failure, 'statement' | 'description'> | null {
  let internal = null
  try {
    phase()
  } catch (error) {
    rethrowHarnessError(error, 'a schedule of network partitions')
    internal = { statement: null, description: internalFailureInWords(asError(error), cluster.recorder.now) }
  }
  const [violation] = violationsIn(cluster.history)
  return violation === undefined
    ? internal
    : { statement: violation.property.statement, description: violation.description }
}

/** The message of an internal check can begin with its number in test/CATALOGUE.md. */
function internalFailureInWords({ message }: Error, now: number): string {
  const [firstLine = ''] = message.split('\n')
  const labeled = firstLine.replace(/^\d+(?=:)/, (number) => `C${number.padStart(2, '0')}`)
  return `This assertion failed at ${timeInWords(now)}: ${labeled}`
}

function settingInWords({ members, withSession, conditions: names }: Schedule): string {
  const sessions = withSession.length === 0 ? [] : [`Sessions are used by ${listInWords(withSession)}.`]
  return [`The cluster has ${members} nodes.`, ...sessions, ...names.map((name) => conditions[name].sentence)].join(' ')
}
