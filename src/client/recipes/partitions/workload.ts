// Runs a worker's work under the locks of its partitions, restarts it, and tracks its health: which partitions keep
// failing, and which hang. The worker publishes both, so that other members take those partitions.
//
// A workload outlives the worker's sessions, because hung work does.
import {
  failuresMax,
  provenMs,
  restartDelayMs,
  standbyMs,
  suspectMs,
  trialMs,
} from '../../../scheduling/partitions/health.ts'
import type { Health, RetryPolicy, Streak } from '../../../scheduling/partitions/health.ts'
import type { ClientContext } from '../../leases/context.ts'
import { rejectLazyResult } from '../lazy-work.ts'
import { HeldLock, whenLost } from '../../leases/lock.ts'
import { scheduleOverlapWarning } from '../with-lock.ts'
import { elapsedMs } from '../../runtime/clock.ts'
import type { Timer } from '../../runtime/clock.ts'
import { createLiveController } from '../../leases/live-signal.ts'
import type { PartitionWork } from '../../types/partitions.ts'
import { causeText } from '../../calls/run-outcome.ts'
import { listenTo, sleep, Stopper } from '../../runtime/stop-signal.ts'
import type { StopSignal } from '../../runtime/stop-signal.ts'
import type { ClientLock } from '../../types/locks.ts'

/** Work counts as hung if it is still running this long after the loss of its lock. */
const hungAfterMs = 500

export interface WorkloadDeps extends Pick<ClientContext, 'environment' | 'options'> {
  readonly work: PartitionWork
  readonly policy: RetryPolicy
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

interface CountedStreak extends Streak {
  /** How many of the failures double the restart delay. */
  readonly quickCount: number
}

export class Workload implements Health {
  readonly failing = new Map<string, string>()
  readonly hung = new Set<string>()
  readonly #deps: WorkloadDeps
  /** The partitions whose work is running or waits for its restart. */
  readonly #running = new Map<string, Promise<void>>()
  /** By partition. They are kept when a partition moves, so that its next stay here is shorter. */
  readonly #streaks = new Map<string, CountedStreak>()
  /** The partitions whose failures make this worker a standby, each with the timer that ends that. */
  readonly #standbys = new Map<string, Timer>()

  constructor(deps: WorkloadDeps) {
    this.#deps = deps
  }

  get isHealthy(): boolean {
    return this.#standbys.size === 0 && this.hung.size === 0
  }

  get trialMs(): number {
    return trialMs(this.#streaks.values(), this.#deps.policy)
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

  /** Cancels the timers that would keep the process alive. */
  stop(): void {
    for (const timer of this.#standbys.values()) timer.cancel()
  }

  /** Works until the partition is given up. Resolves when the work has returned, or as soon as the lock is lost. */
  run(task: Task, lock: ClientLock): Promise<void> {
    const { environment, onChange } = this.#deps
    const { name } = task
    let watchdog: Timer | null = null
    let warning: Timer | null = null
    const running = this.#keepWorking(task, lock).then(() => {
      this.#running.delete(name)
      this.hung.delete(name)
      watchdog?.cancel()
      warning?.cancel()
      if (watchdog !== null) onChange()
    })
    this.#running.set(name, running)
    if (lock instanceof HeldLock) lock.workEnded = running
    return new Promise((resolve) => {
      void running.then(resolve)
      whenLost(lock, (loss) => {
        if (this.#running.get(name) !== running) return
        warning = scheduleOverlapWarning(this.#deps, lock.name, loss)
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
    const { environment, policy, onChange } = this.#deps
    const before = lastedMs > policy.healthyAfterMs ? undefined : this.#streaks.get(name)
    const count = (before?.count ?? 0) + 1
    const quickCount = (lastedMs > policy.delayMaxMs ? 0 : (before?.quickCount ?? 0)) + 1
    this.#streaks.set(name, { count, quickCount, lastedMs })
    if (count >= failuresMax) {
      this.failing.set(name, cause)
      this.#standbys.get(name)?.cancel()
      this.#standbys.set(
        name,
        environment.setTimer(standbyMs({ count, lastedMs }, policy), () => this.#endStandby(name)),
      )
      onChange()
    }
    const delayMs = restartDelayMs({ count: quickCount, lastedMs }, policy)
    await sleep(environment, { delayMs, signal }).catch(() => {})
  }

  /** Restarts the work under the same lock, so that an occasional failure moves nothing. */
  async #keepWorking(task: Task, lock: ClientLock): Promise<void> {
    const { environment, policy } = this.#deps
    const { name } = task
    // The lock's signal alone is not enough, because it no longer aborts once the work has released the lock.
    const stopper = new Stopper()
    const unsubscribes = [task.signal, lock.signal].map((signal) => listenTo(signal, () => stopper.stop()))
    while (!lock.signal.aborted && lock.remainingMs() > 0) {
      const recovery = this.#expectRecovery(name)
      const from = environment.clock.now()
      const cause = await this.#workOnce(task, lock)
      for (const timer of recovery) timer.cancel()
      const lastedMs = elapsedMs({ from, to: environment.clock.now() })
      const hasFailed = !stopper.aborted && (cause !== null || lock.remainingMs() === 0)
      // An attempt that a move has cut short might still have timed out, so it does not end the streak.
      const isCutShort = stopper.aborted && lastedMs < suspectMs(this.#streakOf(name), policy)
      if (!hasFailed && !isCutShort) this.#streaks.delete(name)
      if (!hasFailed && !stopper.aborted) this.#recover(name)
      if (hasFailed) await this.backOff(name, { cause: cause ?? 'the work released its lock', lastedMs }, stopper)
      else await sleep(environment, { delayMs: policy.retryMs, signal: stopper }).catch(() => {})
    }
    for (const unsubscribe of unsubscribes) unsubscribe()
  }

  /** A partition counts as failing until its new attempt has clearly outlasted the one that failed. */
  #expectRecovery(name: string): readonly Timer[] {
    if (!this.#standbys.has(name)) return []
    const { environment, policy } = this.#deps
    const streak = this.#streakOf(name)
    return [
      environment.setTimer(suspectMs(streak, policy), () => this.#recover(name)),
      environment.setTimer(provenMs(streak, policy), () => this.#endStandby(name)),
    ]
  }

  #streakOf(name: string): Streak {
    return this.#streaks.get(name) ?? { count: 0, lastedMs: 0 }
  }

  #endStandby(name: string): void {
    this.#standbys.get(name)?.cancel()
    this.#standbys.delete(name)
    this.failing.delete(name)
    this.#deps.onChange()
  }

  #recover(name: string): void {
    if (this.failing.delete(name)) this.#deps.onChange()
  }

  /** Calls the work with a signal of its own, which also stops what the work leaves behind. Returns the cause if it threw. */
  async #workOnce({ partition, signal: stopping }: Task, lock: ClientLock): Promise<string | null> {
    const call = createLiveController(lock)
    const { signal } = call
    const unsubscribe = listenTo(lock.signal, () => call.abort(stopping.reason ?? lock.signal.reason))
    try {
      const result = await this.#deps.work({ partition, lock, token: lock.token, signal })
      rejectLazyResult('partitions', lock.name, result)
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
