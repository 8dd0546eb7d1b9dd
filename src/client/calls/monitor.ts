// Reports to `onTrouble` that no endpoint is responding, long before any call times out, and that the outage has ended.
//
// The start needs no timer, because a failing call or renewal makes an attempt every few seconds. But no call may show
// the end: the last one may have failed, or may be a long poll that gets no response for a minute. After it has reported
// an outage, the monitor therefore probes the nodes itself.
import { elapsedMs } from '../runtime/clock.ts'
import type { Instant, Timer } from '../runtime/clock.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { Trouble } from '../types/locks.ts'
import type { Router } from './router.ts'
import { ExchangeError } from '../connections/exchange.ts'
import { backgroundTimersOf } from './platform.ts'
import type { Platform } from './platform.ts'
import { isReady } from './responses.ts'

/** How long no node must have been usable to call it an outage. An election takes less. */
export const outageAfterMs = 3000
/** The pause between probes. It exceeds the backoff of a call, so the monitor sends nothing while a call is failing. */
const probeIntervalMs = 1500
const probeTimeoutMs = 2000

export interface MonitorDeps {
  readonly environment: Platform
  readonly router: Pick<Router, 'origins' | 'cluster'>
  /** Aborts when the client has closed. */
  readonly closed: StopSignal
  readonly report: (trouble: Trouble) => void
}

export class Monitor {
  readonly #deps: MonitorDeps
  #failingSince: Instant | null = null
  #isInOutage = false
  #nextProbe: Timer | null = null
  #probeCount = 0

  constructor(deps: MonitorDeps) {
    this.#deps = deps
  }

  /** Whether an outage has been reported, and has not ended yet. */
  get isInOutage(): boolean {
    return this.#isInOutage
  }

  /** Records that a node served a request. */
  recordSuccess(): void {
    this.#failingSince = null
    if (!this.#isInOutage) return
    this.#isInOutage = false
    this.#nextProbe?.cancel()
    this.#deps.report({ kind: 'recovered', message: 'the cluster is responding again' })
  }

  /** Records a failed attempt. `why` names the endpoint and the failure. */
  recordFailure(why: string): void {
    const now = this.#deps.environment.clock.now()
    this.#failingSince ??= now
    if (elapsedMs({ from: this.#failingSince, to: now }) < outageAfterMs) return
    this.#scheduleProbe()
    if (this.#isInOutage) return
    this.#isInOutage = true
    this.#deps.report({
      kind: 'unreachable',
      message: `no node of the cluster has been available for ${outageAfterMs} ms: ${why}`,
    })
  }

  /** The timer keeps neither the process alive, nor a forgotten client in memory. */
  #scheduleProbe(): void {
    const self = new WeakRef(this)
    this.#nextProbe?.cancel()
    this.#nextProbe = backgroundTimersOf(this.#deps.environment).setTimer(probeIntervalMs, () => {
      const monitor = self.deref()
      if (monitor !== undefined) void monitor.#probe()
    })
  }

  async #probe(): Promise<void> {
    const { router, closed } = this.#deps
    const endpoint = router.origins[this.#probeCount++ % router.origins.length]
    if (closed.aborted || endpoint === undefined) return
    if (await this.#isReady(endpoint)) this.recordSuccess()
    else if (this.#isInOutage && !closed.aborted) this.#scheduleProbe()
  }

  async #isReady(endpoint: string): Promise<boolean> {
    const { environment, router, closed: signal } = this.#deps
    try {
      const request = { endpoint, method: 'GET', path: '/readyz', timeoutMs: probeTimeoutMs, signal } as const
      const { body, cluster } = await environment.exchange(request)
      const isForeign = cluster !== null && router.cluster !== null && cluster !== router.cluster
      return isReady(body) && !isForeign
    } catch (error) {
      if (!(error instanceof ExchangeError)) throw error
      return false
    }
  }
}
