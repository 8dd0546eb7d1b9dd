// Helpers that run the CLI as a real process and inspect its output, exit code and leftover processes.
import type { ChildProcess } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { spawnForTest } from './end-with-test.ts'
import { built, root } from '../checkout.ts'
import { call, lockUrl } from './http-client.ts'
import { until } from './process-cluster.ts'

export const program = built('bundled/cli/main.js')

export interface ExitResult {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly out: string
  readonly err: string
}

export class RunningProcess {
  readonly pid: number
  readonly #child: ChildProcess
  readonly ended: Promise<ExitResult>
  out = ''
  err = ''

  constructor(child: ChildProcess) {
    this.#child = child
    this.pid = child.pid ?? -1
    child.stdout?.on('data', (text: Buffer) => (this.out += text.toString()))
    child.stderr?.on('data', (text: Buffer) => (this.err += text.toString()))
    this.ended = exitOf(child).then((exit) => ({ ...exit, out: this.out, err: this.err }))
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Closes the read end of the process's stderr, as a crashed log reader would. */
  closeErr(): void {
    this.#child.stderr?.destroy()
  }

  /** Waits for this text on stdout. */
  async waitForOutput(text: string | RegExp): Promise<void> {
    await until(`it says ${String(text)}; it said ${this.out} ${this.err}`, async () => new RegExp(text).test(this.out))
  }

  /** Waits for this text on stderr. */
  async waitForError(text: string | RegExp): Promise<void> {
    await until(`it reports ${String(text)}; it said ${this.err}`, async () => new RegExp(text).test(this.err))
  }
}

/**
 * Resolves when the process has exited and its output was read. It does not wait for `close`, because a leftover child
 * process may keep the pipes open. When any child exits, Node.js reports all that have ended by then, including those
 * whose last output arrived after it polled the pipes. So the event loop must poll once more.
 */
export function exitOf(child: ChildProcess): Promise<Pick<ExitResult, 'code' | 'signal'>> {
  return new Promise((resolve) =>
    child.once('exit', (code, signal) => setImmediate(() => setImmediate(resolve, { code, signal }))),
  )
}

/** The environment that points the CLI at these nodes, and keeps a stall from expiring its short timeouts. */
export function environmentFor(...endpoints: readonly string[]): Record<'HOLDFAST_ENDPOINTS' | 'NODE_OPTIONS', string> {
  const preload = join(root, 'test/support/processes/stall-tolerance.cjs')
  return {
    HOLDFAST_ENDPOINTS: endpoints.join(),
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require=${JSON.stringify(preload)}`,
  }
}

/** Starts `holdfast` with these arguments, and kills it when the test is over. */
export function start(t: Test, args: readonly string[], env: Readonly<Record<string, string>> = {}): RunningProcess {
  const child = spawnForTest(process.execPath, [program, ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    // `run` behaves differently at a terminal, so it must not inherit that of a developer.
    detached: true,
  })
  t.teardown(() => child.kill('SIGKILL'))
  return new RunningProcess(child)
}

export function holdfast(
  t: Test,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<ExitResult> {
  return start(t, args, env).ended
}

/** A zombie counts as dead. */
export function isAlive(pid: number): boolean {
  return stateOf(pid) !== null
}

/** The state in /proc, for example `T` for stopped; null if the process is dead. */
export function stateOf(pid: number): string | null {
  const stat = statOf(pid)
  return stat === null || /^[ZX]/.test(stat) ? null : stat.slice(0, 1)
}

function statOf(pid: number): string | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    return stat.slice(stat.lastIndexOf(')') + 2)
  } catch {
    return null
  }
}

/** Returns the pid of the watchdog that is a child of this `run` process, or null. */
export function watchdogOf(run: number): number | null {
  return helperOf(run, 'holdfast watchdog')
}

/** Returns the pid of the child of this `run` process that has this title among its arguments, or null. */
export function helperOf(run: number, title: string): number | null {
  const hasTitle = (pid: number) =>
    commandLineOf(pid)
      .split('\0')
      .some((word) => word.startsWith(title))
  return childrenOf([run]).find(hasTitle) ?? null
}

export function childrenOf(parents: readonly number[]): number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return pids.filter((pid) => parents.includes(Number(statOf(pid)?.split(' ')[1])))
}

function commandLineOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'latin1')
  } catch {
    return ''
  }
}

/** The pid that a command wrote to the file with `echo $$ > file`. */
export function pidIn(file: string): Promise<number> {
  return until(`${file} names a process`, async () => {
    const text = readFileSync(file, 'utf8')
    return text.endsWith('\n') ? Number(text) : null
  })
}

export async function deathOf(pids: readonly number[]): Promise<void> {
  await until(`${pids.join(', ')} are dead`, async () => !pids.some(isAlive))
}

export interface Grant {
  readonly token: number
  /** The given processes that were still alive when the grant arrived. */
  readonly living: readonly number[]
}

/** Waits for the lock for as long as the API allows, and checks which processes are alive when it is granted. */
export async function nextGrant(url: string, lock: string, pids: () => readonly number[]): Promise<Grant> {
  const response = await call(lockUrl(url, lock, 'acquire'), {
    body: { waitMs: 200_000, ttlMs: 60_000 },
    timeoutMs: 220_000,
  })
  const living = pids().filter(isAlive)
  const { token } = response.body
  if (typeof token !== 'number') throw new Error(`not granted: ${response.text}`)
  return { token, living }
}

export async function waitersOf(url: string, lock: string): Promise<number> {
  const { body } = await call(`${url}/v1/locks/${encodeURIComponent(lock)}`, { method: 'GET' })
  return Number(body['queueLength'])
}

export async function isFree(url: string, lock: string): Promise<boolean> {
  const { body } = await call(`${url}/v1/locks/${encodeURIComponent(lock)}`, { method: 'GET' })
  const { holders } = body
  return Array.isArray(holders) && holders.length === 0 && body['queueLength'] === 0
}
