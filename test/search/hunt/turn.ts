// Runs one turn of a search in a process group of its own, and judges it by its output and its exit code.
import { spawn } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { root } from '../../support/checkout.ts'
import { whenTestIsGone } from '../../support/processes/end-with-test.ts'

/** A Node.js process that checks one case, or an endless series of cases. */
export interface Turn {
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** Makes the turn a series, which prints such a line for each case that passes. Any other line is a failure. */
  readonly passLine?: RegExp
  /** A line that shows a failure before the process ends, so that the time limit cannot hide it. */
  readonly failureLine?: RegExp
  /** A case that takes longer has failed. */
  readonly hangMs: number
  /** The shell command that repeats a case, given the number of cases before it. */
  repeat(position: number): string
}

export interface Failure {
  readonly reason: string
  readonly output: string
  readonly repeat: string
}

export interface TurnResult {
  readonly passed: number
  readonly failure: Failure | null
  /** Whether `signal` ended a case that had not failed. */
  readonly isCutOff: boolean
}

/** A series ends with its first failure, or with the first case that passes after `sliceMs`. */
export async function runTurn(turn: Turn, sliceMs: number, signal: AbortSignal): Promise<TurnResult> {
  const { stdout, stderr, kill, ended } = start(turn)
  const endsAt = performance.now() + sliceMs
  const seen = { passed: 0, lines: [] as string[], reason: null as string | null, stoppedBy: null as string | null }
  const stop = (by: 'hang' | 'signal' | 'series'): void => {
    seen.stoppedBy ??= by
    kill()
  }
  const watchdog = setTimeout(() => stop('hang'), turn.hangMs)
  const cutOff = (): void => stop('signal')
  signal.addEventListener('abort', cutOff)
  createInterface(stderr).on('line', (line) => seen.lines.push(line))
  createInterface(stdout).on('line', (line) => {
    if (seen.reason === null && turn.passLine?.test(line) === true) {
      seen.passed++
      seen.lines = []
      watchdog.refresh()
      if (performance.now() >= endsAt) stop('series')
      return
    }
    seen.lines.push(line)
    if (turn.passLine !== undefined || turn.failureLine?.test(line) === true) seen.reason ??= line.trim()
    if (turn.passLine !== undefined) stop('series')
  })
  const ending = await ended
  clearTimeout(watchdog)
  signal.removeEventListener('abort', cutOff)

  const { passed, lines, stoppedBy } = seen
  if (stoppedBy === 'hang') seen.reason ??= `no result within ${turn.hangMs / 1000} s`
  const wasStopped = stoppedBy !== null && ending === 'SIGKILL'
  if (!wasStopped && (ending !== 'code 0' || turn.passLine !== undefined))
    seen.reason ??= `the process ended with ${ending}`
  const { reason } = seen
  if (reason !== null)
    return { passed, failure: { reason, output: excerpt(lines), repeat: turn.repeat(passed) }, isCutOff: false }
  return { passed: wasStopped ? passed : 1, failure: null, isCutOff: wasStopped && stoppedBy === 'signal' }
}

/** Only SIGKILL ends a busy loop, so the temporary files of a turn are in a directory that this process removes. */
function start({ args, env }: Turn) {
  const scratch = mkdtempSync(join(tmpdir(), 'holdfast-hunt-'))
  // PostgreSQL runs as another user.
  chmodSync(scratch, 0o755)
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined, TMPDIR: scratch, TAP_CWD: scratch, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  })
  const watcher = whenTestIsGone(`kill -KILL -${child.pid}`)
  const kill = (): void => {
    try {
      process.kill(-Number(child.pid), 'SIGKILL')
    } catch {
      // The group is empty.
    }
  }
  child.once('exit', kill)
  const ended = new Promise<string>((resolve) =>
    child.once('close', (code, signal) => {
      watcher.kill('SIGKILL')
      rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
      resolve(signal ?? `code ${code}`)
    }),
  )
  return { stdout: child.stdout, stderr: child.stderr, kill, ended }
}

/** The output from the first failed assertion, or else its end. */
function excerpt(lines: readonly string[]): string {
  const first = lines.findIndex((line) => /^\s*not ok /.test(line))
  return (first < 0 ? lines.slice(-80) : lines.slice(first, first + 80)).join('\n')
}
