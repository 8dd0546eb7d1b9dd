// Starts, stops and monitors one member process of the cluster under test. An exit that was neither requested nor
// expected from a fault is a violation.
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import type { ExitReason } from '../../../src/server/exit-codes.ts'
import type { Timeline } from './timeline.ts'

/** Checkpoint often and retain almost no log, so that a member that was down needs a snapshot. */
const usualFlags = { 'checkpoint-entries': '50', 'log-tail-bytes': '2000', 'disk-low-bytes': '0' }

export class Member implements AsyncDisposable {
  readonly id: string
  readonly node: ClusterNode
  readonly #flags: Readonly<Record<string, string>>
  readonly #timeline: Timeline
  #mayEnd = true
  #isRunning = false
  #isOver = false

  /** `httpUrl` is the address that the member advertises. */
  constructor(
    node: ClusterNode,
    { httpUrl, timeline, flags }: { httpUrl: string; timeline: Timeline; flags?: Readonly<Record<string, string>> },
  ) {
    this.node = node
    this.id = node.id
    this.#flags = { ...usualFlags, 'http-url': httpUrl, ...flags }
    this.#timeline = timeline
  }

  start(): void {
    if (this.#isOver) throw new Error(`the round is over for ${this.id}`)
    this.#mayEnd = false
    this.#isRunning = true
    this.node.start(this.#flags)
    const up = this.#timeline.begin(this.id, 'up')
    void this.node.exited().then((code) => {
      this.#isRunning = false
      this.#timeline.end(up)
      if (!this.#mayEnd) this.#timeline.breach(`${this.id} ended by itself, with ${code}: ${this.lastLogLine}`)
    })
  }

  async restart(): Promise<void> {
    this.start()
    await this.node.ready()
  }

  async kill(): Promise<void> {
    this.#mayEnd = true
    await this.node.kill()
  }

  /** Shuts the member down gracefully. An unexpected exit code is a violation. */
  async stop(): Promise<void> {
    this.#mayEnd = true
    const code = await this.node.stop()
    // On a busy machine, a stop may exceed its time limit.
    if (code === 0 || code === exitCodes.stop_cut_short.code) return
    this.#timeline.breach(`${this.id} was told to stop, but ended with ${code}: ${this.lastLogLine}`)
  }

  /** Kills the member permanently. Starting it again throws. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true
    await this.kill()
  }

  /** Suspends the process with SIGSTOP for `forMs`. */
  async freeze(forMs: number): Promise<void> {
    const stopped = this.#timeline.begin(this.id, 'stopped')
    this.node.signal('SIGSTOP')
    await pause(forMs)
    this.node.signal('SIGCONT')
    this.#timeline.end(stopped)
  }

  /** Waits for the process to exit, and records a violation unless it exits for the given reason. */
  async expectExit(ending: ExitReason): Promise<void> {
    this.#mayEnd = true
    await until(`${this.id} ends: ${ending}`, async () => !this.#isRunning)
    const code = await this.node.exited()
    if (code === exitCodes[ending].code) return
    this.#timeline.breach(`${this.id} ended with ${code} instead of ${ending}: ${this.lastLogLine}`)
  }

  /** The last line of the member's log. */
  get lastLogLine(): string {
    return this.node.log.trimEnd().split('\n').at(-1) ?? ''
  }
}
