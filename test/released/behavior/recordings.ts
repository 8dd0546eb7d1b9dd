// Reads scenarios, and reads and writes the results that each release gave for them. A recording starts with a digest of
// its steps, so that it cannot be compared with the results of other steps.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { root } from '../../support/compiled.ts'
import { isAtLeast, recordCommand, recordingOf } from '../builds.ts'
import type { Build } from '../builds.ts'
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

const directory = join(root, 'test/released/behavior/scenarios')
const separator = ' => '

export const scenarios = readdirSync(directory).map((file) => basename(file, '.txt'))

/** The steps of a scenario that a release supports. The indented lines after a step are part of it. */
export function stepsOf(scenario: string, release: Build): readonly string[] {
  const steps: string[] = []
  let isSupported = true
  for (const line of readLines(join(directory, `${scenario}.txt`))) {
    const [, relation, version] = /^\[(since|before) (.*)\]$/.exec(line) ?? []
    if (version !== undefined) isSupported = isAtLeast(release, version) === (relation === 'since')
    else if (isSupported && /^\w/.test(line)) steps.push(line)
    else if (isSupported && line.startsWith(' ')) steps.push(`${steps.pop()}\n${line}`)
  }
  return steps
}

/** Whether the release has a recording of the scenario's present steps, or needs none. */
export function isRecorded(scenario: string, release: Build): boolean {
  const file = recordingOf(release, `${scenario}.txt`)
  if (!existsSync(file)) return stepsOf(scenario, release).length === 0
  return readLines(file)[0] === headerOf(scenario, release)
}

export function readRecording(scenario: string, release: Build): Recording {
  if (!isRecorded(scenario, release))
    throw new Error(`${scenario}.txt has steps that were not recorded on ${release.version}. Run: ${recordCommand}`)
  if (stepsOf(scenario, release).length === 0) return new Map()
  const [, ...lines] = readLines(recordingOf(release, `${scenario}.txt`))
  return new Map(
    lines.map((line) => {
      const [step = '', ...result] = line.split(separator)
      return [step, JSON.parse(result.join(separator))]
    }),
  )
}

export function writeRecording(scenario: string, release: Build, recording: Recording): void {
  const lines = [...recording].map(([step, result]) => step + separator + JSON.stringify(normalize(result)))
  writeFileSync(recordingOf(release, `${scenario}.txt`), `${[headerOf(scenario, release), ...lines].join('\n')}\n`)
}

function headerOf(scenario: string, release: Build): string {
  const digest = createHash('sha1').update(stepsOf(scenario, release).join('\n')).digest('hex')
  return `# Written by test/released/record.ts, for the steps with the digest ${digest}.`
}

function readLines(file: string): readonly string[] {
  return readFileSync(file, 'utf8').trimEnd().split('\n')
}
