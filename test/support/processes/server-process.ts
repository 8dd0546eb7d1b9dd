// Runs servers such as PostgreSQL and Redis from Debian's packages for tests, each on a free loopback port with its own
// data directory, and stops them by pid. The system's own services are not touched.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { endWithTest } from './end-with-test.ts'

/** The timeout for starting and stopping a server. It is generous, since the machine may be busy. */
const timeoutMs = 60_000

export interface ServerOptions {
  readonly name: string
  readonly program: string
  readonly args: readonly string[]
  /** Create it before the server, so that the server stops before the directory is deleted. */
  readonly folder: string
  /** The signal that requests a graceful shutdown. */
  readonly stopSignal: 'SIGINT' | 'SIGTERM'
  /** The user to run it as, if not the one that runs the test. */
  readonly user?: { readonly uid: number; readonly gid: number }
  /** Whether the server accepts requests. */
  readonly isReady: () => Promise<boolean>
}

export class ServerProcess {
  readonly #plan: ServerOptions
  #process: ChildProcess | null = null
  #exit: Promise<void> = Promise.resolve()

  constructor(t: Pick<Test, 'teardown'>, plan: ServerOptions) {
    this.#plan = plan
    t.teardown(() => this.stop())
  }

  /** Starts the server and resolves when it accepts requests. */
  async start(): Promise<void> {
    const { name, program, args, folder, user, stopSignal, isReady } = this.#plan
    const logPath = join(folder, `${name}.log`)
    const log = openSync(logPath, 'a')
    const started = spawn(program, args, { stdio: ['ignore', log, log], ...user })
    closeSync(log)
    this.#process = started
    let hasExited = false
    this.#exit = new Promise((resolve) => {
      started.once('error', () => resolve())
      started.once('exit', () => resolve())
    })
    void this.#exit.then(() => (hasExited = true))
    endWithTest(started, stopSignal)
    const deadline = Date.now() + timeoutMs
    while (!(await isReady())) {
      if (hasExited || Date.now() > deadline) throw new Error(`${name} did not start: ${readFileSync(logPath, 'utf8')}`)
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  }

  /** Simulates a crash with SIGKILL. */
  async kill(): Promise<void> {
    this.#process?.kill('SIGKILL')
    await this.#exit
  }

  async stop(): Promise<void> {
    this.#process?.kill(this.#plan.stopSignal)
    const patience = setTimeout(() => this.#process?.kill('SIGKILL'), timeoutMs)
    await this.#exit
    clearTimeout(patience)
  }
}
