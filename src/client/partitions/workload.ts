// Runs a worker's work under the locks of its partitions, restarts it, and tracks its health: which partitions keep
// failing, and which hang. The worker publishes both, so that other members take those partitions.
//
// A workload outlives the worker's sessions, because hung work does.
import type { Environment } from '../locks/context.ts'
import { whenLost } from '../locks/lock.ts'
import { backoffMs } from '../shared/backoff.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Timer } from '../shared/clock.ts'
import type { PartitionWork } from '../shared/partition-types.ts'
import { causeText } from '../shared/run-outcome.ts'
import { allowManyListeners, listenTo, sleep, Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { ClientLock } from '../shared/types.ts'

/** After this many consecutive failures, a partition is offered to the other workers. */
const failuresMax = 3
/** Work counts as hung if it is still running this long after the loss of its lock. */
const hungAfterMs = 500
/** Longer than the usual timeouts of requests and of TCP connects, and shorter than the idle timeouts of load balancers. */
const healthyAfterDefaultMs = 180_000

export interface WorkloadDeps {
  readonly environment: Environment
  readonly work: PartitionWork
  readonly retryMs: number
  readonly healthyAfterMs: number | undefined
  readonly report: (error: unknown, partition: number | string) => void
  /** Called when the health has changed, or work has returned after the loss of its lock. */
  readonly onChange: () => void
}

export interface Task {
  readonly name: string
  readonly partition: number | string
  /** Aborts when the worker gives the partition up. */
  readonly signal: AbortSignal
}

interface Failure {
  readonly cause: string
  /** How long the attempt ran before it failed. */
  readonly lastedMs: number
}

/** The consecutive failures of a partition. */
interface Streak {
  readonly count: number
  /** How many of them double the restart delay. An attempt that outlasts the longest delay needs no further backoff. */
  readonly quickCount: number
  /** The time within which the next attempt would fail if the cause, such as a timeout, persists. */
  readonly suspectMs: number
}

export class Workload {
  /** The partitions that keep failing, with the cause of the last failure. */
  readonly failing = new Map<string, string>()
  readonly hung = new Set<string>()
  readonly #deps: WorkloadDeps
  /** The partitions whose work is running or waits for its restart. */
  readonly #running = new Map<string, Promise<void>>()
  /** By partition. They are kept when a partition moves, so that its next stay here is shorter. */
  readonly #streaks = new Map<string, Streak>()
  #standby: Timer | null = null

  constructor(deps: WorkloadDeps) {
    this.#deps = deps
  }

  get isHealthy(): boolean {
    return this.#standby === null && this.hung.size === 0
  }

  /** The time within which work that keeps failing would make this worker a standby, judging by its past failures. */
  get trialMs(): number {
    return (
      this.#delayMaxMs + failuresMax * Math.max(0, ...[...this.#streaks.values()].map(({ suspectMs }) => suspectMs))
    )
  }

  isRunning(name: string): boolean {
    return this.#running.has(name)
  }

  /** Resolves when all work that is running now has returned. */
  async drained({ exceptHung = false } = {}): Promise<void> {
    await Promise.all(
      [...this.#running].flatMap(([name, running]) => (exceptHung && this.hung.has(name) ? [] : [running])),
    )
  }

  /** Cancels the timer that would keep the process alive. */
  stop(): void {
    this.#standby?.cancel()
  }

  /** Works until the partition is given up. Resolves when the work has returned, or as soon as the lock is lost. */
  run(task: Task, lock: ClientLock): Promise<void> {
    const { environment, onChange } = this.#deps
    const { name } = task
    let watchdog: Timer | null = null
    const running = this.#keepWorking(task, lock).then(() => {
      this.#running.delete(name)
      this.hung.delete(name)
      watchdog?.cancel()
      if (watchdog !== null) onChange()
    })
    this.#running.set(name, running)
    return new Promise((resolve) => {
      void running.then(resolve)
      whenLost(lock, () => {
        if (this.#running.get(name) !== running) return
        watchdog = environment.setTimer(hungAfterMs, () => {
          this.hung.add(name)
          onChange()
        })
        resolve()
      })
    })
  }

  /** Counts a failure, and waits for the delay before the next attempt. Meanwhile, another worker may take over. */
  async backOff(name: string, { cause, lastedMs }: Failure, signal: StopSignal): Promise<void> {
    const { environment, retryMs, onChange } = this.#deps
    const { healthyAfterMs = Math.max(healthyAfterDefaultMs, this.#delayMaxMs) } = this.#deps
    const before = lastedMs > healthyAfterMs ? undefined : this.#streaks.get(name)
    const count = (before?.count ?? 0) + 1
    const quickCount = (lastedMs > this.#delayMaxMs ? 0 : (before?.quickCount ?? 0)) + 1
    const suspectMs = before === undefined ? 0 : Math.min(1.5 * lastedMs, healthyAfterMs)
    this.#streaks.set(name, { count, quickCount, suspectMs })
    if (count >= failuresMax) {
      this.failing.set(name, cause)
      this.#standby?.cancel()
      const standbyMs = backoffMs({ firstMs: 16 * retryMs, maxMs: 128 * retryMs }, count - failuresMax)
      this.#standby = environment.setTimer(standbyMs + suspectMs, () => {
        this.#standby = null
        this.failing.clear()
        onChange()
      })
      onChange()
    }
    const delayMs = backoffMs({ firstMs: retryMs, maxMs: this.#delayMaxMs }, quickCount - 1)
    await sleep(environment, { delayMs, signal }).catch(() => {})
  }

  get #delayMaxMs(): number {
    return 32 * this.#deps.retryMs
  }

  /** Restarts the work under the same lock, so that an occasional failure moves nothing. */
  async #keepWorking(task: Task, lock: ClientLock): Promise<void> {
    const { environment, retryMs } = this.#deps
    const { name } = task
    // The lock's signal alone is not enough, because it no longer aborts once the work has released the lock.
    const stopper = new Stopper()
    const unsubscribes = [task.signal, lock.signal].map((signal) => listenTo(signal, () => stopper.stop()))
    while (!lock.signal.aborted && lock.remainingMs() > 0) {
      const recovery = this.#expectRecovery(name)
      const from = environment.clock.now()
      const cause = await this.#workOnce(task, lock)
      recovery?.cancel()
      const lastedMs = elapsedMs({ from, to: environment.clock.now() })
      const hasFailed = !stopper.aborted && (cause !== null || lock.remainingMs() === 0)
      if (!hasFailed) this.#streaks.delete(name)
      if (!hasFailed && !stopper.aborted) this.#recover(name)
      if (hasFailed) await this.backOff(name, { cause: cause ?? 'the work released its lock', lastedMs }, stopper)
      else await sleep(environment, { delayMs: retryMs, signal: stopper }).catch(() => {})
    }
    for (const unsubscribe of unsubscribes) unsubscribe()
  }

  /** A partition counts as failing until its new attempt has clearly outlasted the one that failed. */
  #expectRecovery(name: string): Timer | null {
    if (!this.failing.has(name)) return null
    return this.#deps.environment.setTimer(this.#streaks.get(name)?.suspectMs ?? 0, () => this.#recover(name))
  }

  #recover(name: string): void {
    if (this.failing.delete(name)) this.#deps.onChange()
  }

  /** Calls the work with a signal of its own, which also stops what the work leaves behind. Returns the cause if it threw. */
  async #workOnce({ partition, signal: stopping }: Task, lock: ClientLock): Promise<string | null> {
    const call = new AbortController()
    const { signal } = call
    allowManyListeners(signal)
    const unsubscribe = listenTo(lock.signal, () => call.abort(stopping.reason ?? lock.signal.reason))
    try {
      await this.#deps.work({ partition, lock, token: lock.token, signal })
      return null
    } catch (error) {
      const isAbort = error instanceof Error && (error.name === 'AbortError' || error.cause === signal.reason)
      const wasStopped = signal.aborted && (isAbort || error === signal.reason || error === lock.signal.reason)
      if (!wasStopped) this.#deps.report(error, partition)
      return causeText(error) || 'an error without a message'
    } finally {
      unsubscribe()
      call.abort()
    }
  }
}
