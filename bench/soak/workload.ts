// Starts random scenarios at a fixed rate, changes the leader on request, and counts what failed.
import assert from 'node:assert/strict'
import { randomInt, randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import type { ClientSession } from '../../src/client/index.ts'
import { pace } from '../paced-load.ts'
import { percentile } from '../statistics.ts'
import type { Deployment } from './deployment.ts'
import { runInBackground, scenarios } from './scenarios.ts'

/** A scenario that takes longer has failed. */
const timeoutMs = 60_000
/** How long clients may need to find the new leader after a change. */
const settleMs = 3000
const failuresPrintedMax = 100

/** Each scenario appears as often as its weight says. */
const lottery = Object.entries(scenarios).flatMap((entry) => Array.from({ length: entry[1].weight }, () => entry))

export class Workload {
  /** `interrupted` scenarios failed during a leader change, and were allowed to. */
  readonly counts = { passed: 0, interrupted: 0, failed: 0 }
  readonly #deployment: Deployment
  readonly #session: ClientSession
  readonly #stop = new AbortController()
  readonly #stopPacing: () => void
  readonly #background: Promise<void>
  readonly #running = new Set<Promise<void>>()
  #pairLatenciesMs: number[] = []
  #leaderStableFrom = 0

  constructor(deployment: Deployment, session: ClientSession, rate: number) {
    this.#deployment = deployment
    this.#session = session
    setMaxListeners(0, this.#stop.signal)
    const onError = (error: unknown) => this.#fail('background work', error)
    this.#background = runInBackground(deployment, this.#stop.signal, onError).catch(onError)
    this.#stopPacing = pace(rate, (dueAt) => {
      const running = this.#runScenario(dueAt).finally(() => this.#running.delete(running))
      this.#running.add(running)
    })
  }

  /** Returns the p99 of the pairs since the previous call, each timed from when it was due. */
  takeP99Ms(): number {
    return percentile(this.#pairLatenciesMs.splice(0), 0.99)
  }

  /** Runs `change`, which may fail the scenarios that need a stable leader. */
  async disrupt(change: () => Promise<unknown>): Promise<void> {
    this.#leaderStableFrom = Infinity
    await change().catch((error: unknown) => this.#fail('leader change', error))
    this.#leaderStableFrom = performance.now() + settleMs
  }

  /** Waits for the scenarios in progress. */
  async stop(): Promise<void> {
    this.#stopPacing()
    await Promise.all(this.#running)
    this.#stop.abort()
    await this.#background
  }

  async #runScenario(dueAt: number): Promise<void> {
    const [title, { run, needsStableLeader }] = lottery[randomInt(lottery.length)] ?? assert.fail()
    const name = `app/${randomUUID()}`
    try {
      await withTimeout(run({ ...this.#deployment, name, session: this.#session, signal: this.#stop.signal }))
      this.counts.passed++
      if (title === 'pair') this.#pairLatenciesMs.push(performance.now() - dueAt)
    } catch (error) {
      const isExcused = needsStableLeader && dueAt < this.#leaderStableFrom && performance.now() - dueAt < timeoutMs
      if (isExcused) this.counts.interrupted++
      else this.#fail(title, error)
    }
  }

  #fail(title: string, error: unknown): void {
    if (++this.counts.failed <= failuresPrintedMax) console.error(`${title} failed:`, error)
  }
}

function withTimeout(work: Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no result after ${timeoutMs} ms`)), timeoutMs)
    void work.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
