// Manages the server processes and temporary directory of a compared system, and removes both however the run ends.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Follower } from './system.ts'

const startTimeoutMs = 120_000
const pollIntervalMs = 20

export class Servers implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'holdfast-peers-'))
  readonly #processes: ChildProcess[] = []
  readonly #endAll = (): void => {
    for (const process of this.#processes) process.kill('SIGKILL')
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
  }

  constructor() {
    process.once('exit', this.#endAll)
  }

  get pids(): readonly number[] {
    return this.#processes.flatMap(({ pid }) => (pid === undefined ? [] : [pid]))
  }

  start(program: string, args: readonly string[]): void {
    this.#processes.push(this.#spawn(program, args))
  }

  /** Controls the server that was started as number `index`, counted from 0. */
  control(index: number): Omit<Follower, 'isHeld'> {
    const current = (): ChildProcess => {
      const process = this.#processes[index]
      if (process === undefined) throw new Error(`there is no server number ${index}`)
      return process
    }
    return {
      pid: () => current().pid ?? NaN,
      stop: () => end(current(), 'SIGTERM'),
      start: () => {
        this.#processes[index] = this.#spawn(current().spawnfile, current().spawnargs.slice(1))
      },
    }
  }

  /** Like `poll`, but also throws if a server process has exited. */
  until<T>(what: string, ask: () => Promise<T | null>): Promise<T> {
    return poll(what, ask, () => this.#processes.some(hasExited))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off('exit', this.#endAll)
    await Promise.all(this.#processes.map((process) => end(process, 'SIGKILL')))
    this.#endAll()
  }

  #spawn(program: string, args: readonly string[]): ChildProcess {
    return spawn(program, args, { cwd: this.directory, stdio: 'ignore' })
  }
}

/** Calls `ask` until it neither throws nor returns null. Throws after a timeout, or once `hasFailed` returns true. */
export async function poll<T>(what: string, ask: () => Promise<T | null>, hasFailed = () => false): Promise<T> {
  const deadline = performance.now() + startTimeoutMs
  for (;;) {
    const response = await ask().catch(() => null)
    if (response !== null) return response
    if (hasFailed() || performance.now() > deadline) throw new Error(`${what} does not respond`)
    await pause(pollIntervalMs)
  }
}

async function end(process: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (hasExited(process)) return
  process.kill(signal)
  await once(process, 'exit')
}

function hasExited({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null
}
