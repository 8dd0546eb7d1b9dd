// Tells a failed run in sentences: the violation, the cluster, and the steps that led there.
import { firstViolated } from './run.ts'
import type { Run } from './run.ts'
import { conditions } from './schedule.ts'
import type { Schedule } from './schedule.ts'
import { sourceLocationOf } from './source-location.ts'
import { listInWords, timeInWords } from './words.ts'

export function storyOf(run: Run): readonly string[] {
  const { schedule, steps, recovery } = run
  const recoveryHeading = 'The violation follows in the recovery, with which every schedule ends:'
  return [
    ...failureInWords(run),
    '',
    settingInWords(schedule),
    `The schedule has ${steps.length} ${steps.length === 1 ? 'step' : 'steps'}:`,
    ...steps,
    ...(recovery.length > 0 ? [recoveryHeading, ...recovery] : []),
  ]
}

function failureInWords(run: Run): readonly string[] {
  const { internalError, cluster } = run
  const violation = firstViolated(run)?.violation
  const [uncaught] = cluster.nodes.uncaughtErrors
  const lines = violation?.split(/(?<=\.) /) ?? []
  if (internalError !== null)
    lines.push(`An internal check failed ${errorInWords(internalError, cluster.recorder.now)}`)
  if (uncaught !== undefined) lines.push(`${uncaught.node} stopped ${errorInWords(uncaught.error, uncaught.at)}`)
  return lines
}

/** The message of an internal check can begin with its number in test/FAILURE-MODES.md. */
function errorInWords(error: Error, at: number): string {
  const [firstLine = ''] = error.message.split('\n')
  const labeled = firstLine.replace(/^\d+(?=:)/, (number) => `C${number.padStart(2, '0')}`)
  return `at ${timeInWords(at)}, in ${sourceLocationOf(error) ?? 'an unknown file'}: ${labeled}`
}

function settingInWords({ members, withSession, conditions: names }: Schedule): string {
  const sessions = withSession.length === 0 ? [] : [`Sessions are used by ${listInWords(withSession)}.`]
  return [`The cluster has ${members} nodes.`, ...sessions, ...names.map((name) => conditions[name].sentence)].join(' ')
}
