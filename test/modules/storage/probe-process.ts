// Starts damage-probe.ts, and sends it requests.
import { type ChildProcess, type StdioOptions } from 'node:child_process'
import type { Test } from 'tap'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { fromRoot } from '../../support/checkout.ts'
import type { ProbeResponse, ProbeRequest } from './damage-probe.ts'

export type ProbeResult = ProbeResponse | { readonly kind: 'aborted'; readonly signal: string }

export class Probe {
  #child: ChildProcess | null = null
  readonly #fileKilobytesMax: number | null

  /** `fileKilobytesMax` limits the size of each file that the process writes, which acts like a full disk. */
  constructor(t: Pick<Test, 'teardown'>, fileKilobytesMax: number | null = null) {
    this.#fileKilobytesMax = fileKilobytesMax
    t.teardown(() => this.kill())
  }

  /** One request at a time. */
  ask(request: ProbeRequest): Promise<ProbeResult> {
    const child = this.#child ?? this.#start()
    return new Promise((resolve) => {
      const onMessage = (answer: ProbeResponse): void => {
        child.off('exit', onExit)
        resolve(answer)
      }
      const onExit = (code: number | null, signal: string | null): void => {
        child.off('message', onMessage)
        this.#child = null
        resolve({ kind: 'aborted', signal: signal ?? `exit code ${code}` })
      }
      child.once('message', onMessage)
      child.once('exit', onExit)
      child.send(request)
    })
  }

  /** Returns when the process is gone. */
  async kill(): Promise<void> {
    const child = this.#child
    this.#child = null
    if (child === null) return
    const isGone = new Promise((resolve) => child.once('exit', resolve))
    child.kill('SIGKILL')
    await isGone
  }

  #start(): ChildProcess {
    const program = fromRoot('test/modules/storage/damage-probe.ts')
    // The messages of LevelDB when it aborts must not get into the output of the test.
    const stdio: StdioOptions = ['ignore', 'ignore', 'ignore', 'ipc']
    // A write beyond the limit must fail, not end the process with SIGXFSZ.
    const limit = `trap '' XFSZ; ulimit -f ${this.#fileKilobytesMax}; exec "$@"`
    this.#child =
      this.#fileKilobytesMax === null
        ? spawnForTest(process.execPath, [program], { stdio })
        : spawnForTest('bash', ['-c', limit, 'bash', process.execPath, program], { stdio })
    return this.#child
  }
}
