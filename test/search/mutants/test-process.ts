// Runs one test file, or one of its tests, in a process of its own, and ends it at the first failure.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestSelection } from './catchers.ts'
import { groupOf } from './groups.ts'

/** Silence is counted in ticks of a timer, so that a stall of the whole machine counts as a single tick. */
const tickMs = 100

export interface TestResult {
  readonly kind: 'passed' | 'failed' | 'hung'
  /** The title of the top-level test that failed or hung, if tap has printed it. */
  readonly title: string | null
  /** The longest time in which the process printed nothing. */
  readonly silenceMs: number
}

/** The process is killed once `isHung` accepts the time for which it has printed nothing. `env` adds variables. */
export async function runTest(
  directory: string,
  test: TestSelection,
  isHung: (silentMs: number) => boolean,
  env: NodeJS.ProcessEnv = {},
): Promise<TestResult> {
  const child = spawn(process.execPath, ['--import=./scripts/test/exact-patterns.mjs', test.file], {
    cwd: directory,
    env: { ...environmentFor(test), NODE_COMPILE_CACHE: join(directory, '.compile-cache'), ...env },
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  const kill = (): void => {
    child.kill('SIGKILL')
    // A process that the test has left behind would keep the pipe open.
    child.stdout.destroy()
  }
  process.once('exit', kill)
  const state = { hasFailed: false, hasHung: false, title: null as string | null, silentMs: 0, silenceMs: 0 }
  const measureTick = tickMeter(child.pid)
  const timer = setInterval(() => {
    state.silentMs += measureTick()
    state.silenceMs = Math.max(state.silenceMs, state.silentMs)
    state.hasHung ||= isHung(state.silentMs)
    if (state.hasHung) kill()
  }, tickMs)
  const hasProcesses = groupOf(test.file).phase !== 'in-process'
  createInterface({ input: child.stdout }).on('line', (line) => {
    state.silentMs = 0
    if (!state.hasFailed) state.title = titleIn(line) ?? state.title
    // Tap prints the next title only with an assertion, so a hang before that must not be blamed on this test.
    if (!state.hasFailed && line.startsWith('ok ')) state.title = null
    state.hasFailed ||= /^\s*not ok /.test(line)
    // A test that starts processes must reach its teardown, which precedes its top-level result.
    if (hasProcesses ? line.startsWith('not ok ') : state.hasFailed) kill()
  })
  const [code, signal] = await once(child, 'close').finally(() => {
    clearInterval(timer)
    process.off('exit', kill)
  })
  const { hasFailed, hasHung, title, silenceMs } = state
  // An external kill, such as by the OOM killer, says nothing about the mutant.
  if (signal === 'SIGKILL' && !child.killed) throw new Error(`${test.file} was killed from outside`)
  if (hasHung && !hasFailed) return { kind: 'hung', title, silenceMs }
  return { kind: code === 0 && !hasFailed ? 'passed' : 'failed', title, silenceMs }
}

/**
 * Returns a function that measures each tick of a process. While the process is runnable, only its CPU time counts, so
 * that waiting for a core on a busy machine does not look like a hang. Without `/proc`, every tick counts in full.
 */
function tickMeter(pid: number | undefined): () => number {
  let previousCpuMs = 0
  return () => {
    const usage = usageOf(pid)
    if (usage === null) return tickMs
    const usedMs = usage.cpuMs - previousCpuMs
    previousCpuMs = usage.cpuMs
    return usage.isRunnable ? Math.min(usedMs, tickMs) : tickMs
  }
}

/** Returns null if the process has ended, or if the system has no `/proc`. See proc_pid_stat(5) for the fields. */
function usageOf(pid: number | undefined): { isRunnable: boolean; cpuMs: number } | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const hundredths = Number(fields[11]) + Number(fields[12])
    return { isRunnable: fields[0] === 'R', cpuMs: hundredths * 10 }
  } catch {
    return null
  }
}

/** Tap prints the title of a test before its assertions, or with its result if tests run concurrently. */
function titleIn(line: string): string | undefined {
  const [, title] = /^# Subtest: (.*)$/.exec(line) ?? /^not ok \d+ - (.*) # time=\S+ \{$/.exec(line) ?? []
  return title?.replaceAll(/\\([\\#])/g, '$1')
}

function environmentFor({ file, title }: TestSelection): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(_?TAP|TEST_RUNS$)/.test(name))
  return {
    ...Object.fromEntries(inherited),
    TAP_TIMEOUT: '0',
    // The results of pytest arrive only at its end, and each further failure could wait for a timeout.
    PYTEST_ADDOPTS: '--exitfirst',
    TAP_GREP: title === null ? undefined : `/^${title.replaceAll(/[\\^$.*+?()[\]{}|/]/g, '\\$&')}$/`,
    // Loading these certificates can double the start time of every Node.js process.
    ...(groupOf(file).usesRegistry ? {} : { NODE_EXTRA_CA_CERTS: undefined }),
  }
}
