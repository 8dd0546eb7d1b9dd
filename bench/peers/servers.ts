// Manages the server processes and temporary directory of a compared system, and removes both however the run ends.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

const startTimeoutMs = 60_000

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
    this.#processes.push(spawn(program, args, { cwd: this.directory, stdio: ['ignore', 'ignore', 'ignore'] }))
  }

  /** Polls until the callback returns a value. Throws if a server process exits or the timeout passes. */
  async until<T>(what: string, ask: () => Promise<T | null>): Promise<T> {
    const deadline = performance.now() + startTimeoutMs
    for (;;) {
      const answer = await ask().catch(() => null)
      if (answer !== null) return answer
      const hasEnded = this.#processes.some(({ exitCode, signalCode }) => exitCode !== null || signalCode !== null)
      if (hasEnded || performance.now() > deadline) throw new Error(`${what}: no answer from its servers`)
      await pause(100)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const gone = this.#processes.map(
      (process) =>
        new Promise((resolve) => (process.exitCode === null ? process.once('exit', resolve) : resolve(null))),
    )
    process.off('exit', this.#endAll)
    for (const process of this.#processes) process.kill('SIGKILL')
    await Promise.all(gone)
    this.#endAll()
  }
}
