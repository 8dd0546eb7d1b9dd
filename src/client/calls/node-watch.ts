// Detects failed nodes and cluster outages while calls are pending.
//
// A dead or hung node is silent, but so is a healthy node while a request waits for a lock. A node that has been silent
// for a moment is therefore probed, once for all its calls. If the probe fails, the calls move to another node, in time
// for the election of a new leader. The probe interval grows while the calls wait.
import { TransientSet } from '../../base/transient.ts'
import type { Timer } from '../shared/clock.ts'
import { Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { Endpoints } from './endpoints.ts'
import type { Platform } from './platform.ts'
import { Probe } from './probe.ts'
import type { ProbeResult } from './probe.ts'

const intervalMinMs = 200
/** Requests of an unreachable node keep their queue positions for 12 s (DESIGN 5), which allows for two probes. */
const intervalMaxMs = 5000
const comparedMax = 2

/** The monitoring of one exchange. */
export interface MonitoredExchange {
  /** Aborts when the caller's signal does, or when the node is considered failed. */
  readonly signal: StopSignal
  /** Must be called when the exchange ends. `isServed` says whether the response showed a working node. */
  end(isServed: boolean): void
}

interface MonitoredCall {
  /** Whether the call is a long poll, whose own timeout would expire too late to save its queue position. */
  readonly waits: boolean
  readonly leave: () => void
}

interface MonitoredNode {
  readonly endpoint: string
  readonly calls: TransientSet<MonitoredCall>
  timer: Timer | null
  probe: Probe | null
  intervalMs: number
  /** Whether the node has served a call since the last check. */
  hasServed: boolean
  /**
   * Since when the node has been unready. This is tolerated briefly: during an election all nodes are, and queues are
   * kept.
   */
  unreadySinceMs: number | null
}

export class NodeMonitor {
  readonly #environment: Platform
  readonly #endpoints: Pick<Endpoints, 'origins'>
  readonly #nodes = new Map<string, MonitoredNode>()

  constructor(environment: Platform, endpoints: Pick<Endpoints, 'origins'>) {
    this.#environment = environment
    this.#endpoints = endpoints
  }

  watch(endpoint: string, { waits, signal }: { waits: boolean; signal: StopSignal | undefined }): MonitoredExchange {
    const node = this.#nodes.get(endpoint) ?? this.#addNode(endpoint)
    const stopper = new Stopper()
    const call = { waits, leave: (): void => stopper.stop() }
    node.calls.add(call)
    signal?.addEventListener('abort', call.leave, { once: true })
    if (node.intervalMs > intervalMinMs) {
      node.intervalMs = intervalMinMs
      if (node.probe === null) this.#scheduleCheck(node)
    }
    return {
      signal: stopper,
      end: (isServed) => {
        signal?.removeEventListener('abort', call.leave)
        node.hasServed ||= isServed
        node.calls.delete(call)
        if (node.calls.size > 0) return
        this.#nodes.delete(endpoint)
        node.timer?.cancel()
        node.probe?.stop()
      },
    }
  }

  #addNode(endpoint: string): MonitoredNode {
    const node: MonitoredNode = {
      endpoint,
      calls: new TransientSet(),
      timer: null,
      probe: null,
      intervalMs: Infinity,
      hasServed: false,
      unreadySinceMs: null,
    }
    this.#nodes.set(endpoint, node)
    return node
  }

  #scheduleCheck(node: MonitoredNode): void {
    node.timer?.cancel()
    node.timer = this.#environment.setTimer(node.intervalMs, () => void this.#check(node))
  }

  async #check(node: MonitoredNode): Promise<void> {
    const hasJustServed = node.hasServed && node.intervalMs === intervalMinMs
    node.hasServed = false
    const finding = hasJustServed ? 'ready' : await this.#probe(node)
    if (node.calls.size === 0) return
    const nowMs = this.#environment.clock.now().monotonicMs
    node.unreadySinceMs = finding === 'unready' ? (node.unreadySinceMs ?? nowMs) : null
    const isHopeless = finding === 'silent' || nowMs - (node.unreadySinceMs ?? nowMs) >= intervalMaxMs
    const shouldFailOver = (finding === 'worse' || isHopeless) && !node.hasServed
    node.hasServed = false
    this.#scheduleCheck(node)
    if (shouldFailOver) for (const { waits, leave } of node.calls) if (finding === 'worse' || waits) leave()
  }

  async #probe(node: MonitoredNode): Promise<ProbeResult> {
    const others = this.#endpoints.origins.filter((origin) => origin !== node.endpoint).slice(0, comparedMax)
    const probe = new Probe(this.#environment)
    node.probe = probe
    node.intervalMs = Math.min(intervalMaxMs, 2 * node.intervalMs)
    const finding = await probe.examine(node.endpoint, others)
    probe.stop()
    node.probe = null
    return finding
  }
}
