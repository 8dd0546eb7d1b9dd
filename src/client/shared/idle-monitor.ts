// Notices that a client has had no lease and no call for a while, so that it can release its renewal thread and its
// connections. The monitor has no timer while the client is idle, and so does not keep a forgotten client in memory.
import type { Timer } from './clock.ts'

/** A client is idle once `checks` consecutive checks, `intervalMs` apart, have found it unused. */
export interface IdlePolicy {
  readonly intervalMs: number
  readonly checks: number
}

/** The time is a little over a minute, so that a task that runs every minute keeps the thread and the connections. */
export const defaultIdlePolicy: IdlePolicy = { intervalMs: 4000, checks: 17 }

export interface MonitoredClient {
  /** Whether the client has a lease or a pending call. */
  isBusy(): boolean
  /** Releases what only leases and calls need. It may be called repeatedly. */
  release(): void
}

export interface IdleMonitorDeps {
  readonly policy: IdlePolicy
  /** Starts a timer that does not keep the process alive. */
  setBackgroundTimer(delayMs: number, fire: () => void): Timer
  closeIdleConnections(): void
  /** Called with true when the client starts to be used, and with false when it becomes idle or is closed. */
  onActivity(isActive: boolean): void
}

export class IdleMonitor {
  readonly #client: MonitoredClient
  readonly #deps: IdleMonitorDeps
  /** Null while the client is idle. */
  #timer: Timer | null = null
  #unusedChecks = 0
  #pendingRequests = 0
  #isClosed = false

  constructor(client: MonitoredClient, deps: IdleMonitorDeps) {
    this.#client = client
    this.#deps = deps
  }

  /** Must be called before the client opens a connection or starts its thread for a call. */
  recordUse(): void {
    this.#unusedChecks = 0
    if (this.#timer !== null || this.#isClosed) return
    this.#scheduleCheck()
    this.#deps.onActivity(true)
  }

  /** A pending request keeps the client in use, also if it belongs to a release or to other background work. */
  beginRequest(): void {
    this.#pendingRequests++
    this.recordUse()
  }

  endRequest(): void {
    this.#pendingRequests--
  }

  /** Also called after a request that does not count as use, because that request has opened a connection. */
  releaseIfIdle(): void {
    if (this.#timer !== null || this.#isClosed) return
    this.#client.release()
    this.#deps.closeIdleConnections()
  }

  close(): void {
    this.#isClosed = true
    if (this.#timer !== null) this.#deactivate()
  }

  #scheduleCheck(): void {
    this.#timer = this.#deps.setBackgroundTimer(this.#deps.policy.intervalMs, () => this.#check())
  }

  #check(): void {
    this.#unusedChecks = this.#pendingRequests > 0 || this.#client.isBusy() ? 0 : this.#unusedChecks + 1
    if (this.#unusedChecks < this.#deps.policy.checks) return this.#scheduleCheck()
    this.#deactivate()
    this.releaseIfIdle()
  }

  #deactivate(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#deps.onActivity(false)
  }
}
