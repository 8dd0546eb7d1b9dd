// One process of a program under test, with the files through which the test directs and watches it.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { pythonEnvironment } from '../../support/toolchains/python.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Command } from './commands.ts'

/** The programs read it from a variable, so that a printed line of their source cannot pass for the error. */
export const failureMessage = 'the consumer has crashed'

export class Program {
  /** Resolves to the exit code, or to null after a signal. */
  readonly exited: Promise<number | null>
  readonly #directory: string
  readonly #process: ChildProcess

  constructor(t: Test, [program = '', ...args]: Command, endpoint: string) {
    this.#directory = temporaryDirectory(t)
    this.create('events')
    const env = {
      ...process.env,
      ...pythonEnvironment,
      GORACE: 'halt_on_error=1 exitcode=200 atexit_sleep_ms=0',
      HOLDFAST_ENDPOINTS: endpoint,
      FAILURE: failureMessage,
    }
    const stderr = openSync(join(this.#directory, 'stderr'), 'a')
    this.#process = spawnForTest(program, args, { cwd: this.#directory, env, stdio: ['ignore', 'ignore', stderr] })
    closeSync(stderr)
    this.exited = once(this.#process, 'exit').then(([code]) => {
      this.record('exited')
      return code
    })
    t.teardown(async () => {
      this.signal('SIGKILL')
      await this.exited
    })
  }

  /** The events of the program and of the test. Both append to one file, which is therefore in order. */
  get events(): readonly string[] {
    return readFileSync(join(this.#directory, 'events'), 'utf8').match(/.+/g) ?? []
  }

  get stderr(): string {
    return readFileSync(join(this.#directory, 'stderr'), 'utf8')
  }

  record(event: 'rival' | 'exited'): void {
    appendFileSync(join(this.#directory, 'events'), `${event}\n`)
  }

  create(file: 'events' | 'end' | 'unblock'): void {
    writeFileSync(join(this.#directory, file), '')
  }

  signal(signal: NodeJS.Signals): void {
    this.#process.kill(signal)
  }
}
