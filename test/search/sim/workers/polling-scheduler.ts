// A scheduler that follows the rules for client authors (docs/reference/client-protocol.md), on virtual time. It asks the
// nodes what to do, and executes runs with `once` of the Node.js client.
import type { Static } from 'typebox'
import type { NextRun, NextRunBody } from '../../../../src/api/index.ts'
import { isHoldfastError } from '../../../../src/client/index.ts'
import type { LockClient, RunWork } from '../../../../src/client/index.ts'
import type { SlowCluster } from '../liveness/cluster.ts'
import { Sleeper } from './link.ts'
import type { Link } from './link.ts'

type Response = Static<typeof NextRun>

export interface SchedulerOptions extends Static<typeof NextRunBody> {
  readonly job: string
  readonly work: RunWork<unknown>
  readonly maxAttempts?: number
}

const expectedCodes = ['aborted', 'attempts_exhausted', 'wait_timeout', 'lock_held']

export class PollingScheduler {
  readonly link: Link
  readonly client: LockClient
  readonly missed: Response['missed'] = []
  readonly #cluster: SlowCluster
  readonly #options: SchedulerOptions
  readonly #sleeper: Sleeper
  readonly #ended: Promise<void>
  #cursor: string | undefined
  #attempt: { readonly run: string; readonly waiting: AbortController; hasStarted: boolean } | null = null
  #isStopped = false

  constructor(cluster: SlowCluster, link: Link, options: SchedulerOptions) {
    this.#cluster = cluster
    this.link = link
    this.client = cluster.client({ ttlMs: 3000 })
    this.#options = options
    this.#sleeper = new Sleeper(cluster)
    this.#ended = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#sleeper.wake()
    await Promise.all([this.#ended, this.client.close()])
    if (this.#cursor !== undefined) await this.#ask(true)
  }

  crash(): void {
    this.#isStopped = true
    this.link.isCut = true
    this.#cluster.crashClient(this.client)
  }

  async #run(): Promise<void> {
    for (let hasStopped = false; !hasStopped; hasStopped = this.#isStopped) {
      const reply = await this.#ask(false)
      if (reply === null || this.#isStopped) continue
      const { run, waitMs, askInMs } = reply.body
      if (this.#attempt?.hasStarted === false && this.#attempt.run !== run) this.#attempt.waiting.abort()
      if (this.#attempt === null && run !== null) void this.#execute(run, reply.sentAt + waitMs)
      await this.#sleeper.sleep(askInMs)
    }
  }

  async #ask(stopping: boolean) {
    const { job, work: _work, maxAttempts: _maxAttempts, ...schedule } = this.#options
    const body = { ...schedule, now: Math.floor(this.#cluster.time.now()), cursor: this.#cursor, stopping }
    const reply = await this.link.call<Response>({ path: `/v1/jobs/${job}/next`, body }, 1000)
    if (reply === null) return null
    if (reply.status !== 200) throw new Error(reply.body.detail)
    this.#cursor = reply.body.cursor
    this.missed.push(...reply.body.missed)
    return reply
  }

  async #execute(run: string, until: number): Promise<void> {
    const { time } = this.#cluster
    const { job, work, maxAttempts } = this.#options
    const attempt = { run, waiting: new AbortController(), hasStarted: false }
    const end = (): void => {
      if (this.#attempt === attempt) this.#attempt = null
      this.#sleeper.wake()
    }
    this.#attempt = attempt
    const waitMs = Math.max(0, Math.floor(until - time.now()))
    // Cluster time stops during an election, so the cluster's wait can outlast the run's period.
    const timer = time.setTimer(waitMs + 250, () => (time.noteActivity(), attempt.waiting.abort()))
    const started: RunWork<unknown> = (held) => {
      attempt.hasStarted = true
      timer.cancel()
      held.signal.addEventListener('abort', end)
      this.#sleeper.wake()
      return work(held)
    }
    try {
      await this.client.once(job, run, started, { waitMs, maxAttempts, retryMs: 1000, signal: attempt.waiting.signal })
    } catch (error) {
      if (!isHoldfastError(error) || !expectedCodes.includes(error.code)) await this.#cluster.sleep(1000)
    }
    timer.cancel()
    end()
  }
}
