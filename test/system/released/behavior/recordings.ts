// Reads scenarios, and reads and writes the results that the latest release gave for them. A recording starts with a
// digest of its steps, so that it cannot be compared with the results of other steps.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { root } from '../../../support/checkout.ts'
import { latestRelease, recordCommand, recordingOf } from '../../../support/releases/builds.ts'
import { normalize } from './differences.ts'

/** What a program can observe of a command or request. */
export interface Result {
  /** The HTTP status, the exit code, or the signal that ended the command. */
  readonly code: number | string
  /** The JSON of the response, or that of the first line of standard output. */
  readonly output?: unknown
  /** The error that a command prints with `--json`. */
  readonly error?: unknown
  readonly contentType?: string | undefined
}

/** The results by the first line of their steps. A step that is repeated needs a comment to make its text unique. */
export type Recording = ReadonlyMap<string, Result>

export function isSuccess({ code }: Result): boolean {
  return code === 0 || code === 'SIGKILL' || (typeof code === 'number' && code >= 200 && code < 300)
}

const directory = join(root, 'test/system/released/behavior/scenarios')
const separator = ' => '

export const scenarios = readdirSync(directory).map((file) => basename(file, '.txt'))

/** The indented lines after a step are part of it. */
export function stepsOf(scenario: string): readonly string[] {
  const steps: string[] = []
  for (const line of readLines(join(directory, `${scenario}.txt`))) {
    if (/^\w/.test(line)) steps.push(line)
    else if (line.startsWith(' ')) steps.push(`${steps.pop()}\n${line}`)
  }
  return steps
}

/** Whether there is a recording of the scenario's present steps. */
export function isRecorded(scenario: string): boolean {
  const file = recordingFileOf(scenario)
  return existsSync(file) && readLines(file)[0] === headerOf(scenario)
}

export function readRecording(scenario: string): Recording {
  if (!isRecorded(scenario)) throw new Error(`${scenario}.txt has steps that were not recorded. Run: ${recordCommand}`)
  const [, ...lines] = readLines(recordingFileOf(scenario))
  return new Map(
    lines.map((line) => {
      const [step = '', ...result] = line.split(separator)
      return [step, JSON.parse(result.join(separator))]
    }),
  )
}

export function writeRecording(scenario: string, recording: Recording): void {
  const lines = [...recording].map(([step, result]) => step + separator + JSON.stringify(normalize(result)))
  writeFileSync(recordingFileOf(scenario), `${[headerOf(scenario), ...lines].join('\n')}\n`)
}

function recordingFileOf(scenario: string): string {
  return recordingOf(latestRelease, `${scenario}.txt`)
}

function headerOf(scenario: string): string {
  const digest = createHash('sha1').update(stepsOf(scenario).join('\n')).digest('hex')
  return `# Written by test/system/released/record.ts, for the steps with the digest ${digest}.`
}

function readLines(file: string): readonly string[] {
  return readFileSync(file, 'utf8').trimEnd().split('\n')
}
