// Checks that the nodes at which we have calls are still there. A machine that is gone, or a node that hangs, says
// nothing at all, and neither does a sound one while a request waits for its lock. So a node that has answered nothing
// for a moment is probed (probe.ts), once for all its calls, and if it fails they move to another one. They are there by
// the time the other members have elected a leader. The longer the calls wait, the more rarely it is probed.
import { TransientSet } from '../../base/transient.ts'
import type { Timer } from '../shared/clock.ts'
import { Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import type { Endpoints } from './endpoints.ts'
import type { Platform } from './platform.ts'
import { Probe } from './probe.ts'
import type { Finding } from './probe.ts'

const pauseMinMs = 200
/** The requests of a node that the others have lost keep their places for 12 s (DESIGN 5). Two probes fit into that. */
const pauseMaxMs = 5000
const comparedMax = 2

/** One exchange under watch. */
export interface Watch {
  /** Fires with the caller's signal, and when the node is given up. */
  readonly signal: StopSignal
  /** To be called when the exchange is over. `isServed`: its answer shows that the node works. */
  end(isServed: boolean): void
}

interface WatchedCall {
  /** It waits in a queue, so its own time limit comes too late to save its place. */
  readonly waits: boolean
  readonly leave: () => void
}

interface WatchedNode {
  readonly endpoint: string
  readonly calls: TransientSet<WatchedCall>
  timer: Timer | null
  probe: Probe | null
  pauseMs: number
  /** It has served a call since the last look. */
  hasServed: boolean
  /** No node is ready while there is no leader. That passes, and no request loses its place meanwhile. */
  unreadySinceMs: number | null
}

export class NodeWatch {
  readonly #environment: Platform
  readonly #endpoints: Pick<Endpoints, 'origins'>
  readonly #nodes = new Map<string, WatchedNode>()

  constructor(environment: Platform, endpoints: Pick<Endpoints, 'origins'>) {
    this.#environment = environment
    this.#endpoints = endpoints
  }

  watch(endpoint: string, { waits, signal }: { waits: boolean; signal: StopSignal | undefined }): Watch {
    const node = this.#nodes.get(endpoint) ?? this.#begin(endpoint)
    const stopper = new Stopper()
    const call = { waits, leave: (): void => stopper.stop() }
    node.calls.add(call)
    signal?.addEventListener('abort', call.leave, { once: true })
    if (node.pauseMs > pauseMinMs) {
      node.pauseMs = pauseMinMs
      if (node.probe === null) this.#lookLater(node)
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

  #begin(endpoint: string): WatchedNode {
    const node: WatchedNode = {
      endpoint,
      calls: new TransientSet(),
      timer: null,
      probe: null,
      pauseMs: Infinity,
      hasServed: false,
      unreadySinceMs: null,
    }
    this.#nodes.set(endpoint, node)
    return node
  }

  #lookLater(node: WatchedNode): void {
    node.timer?.cancel()
    node.timer = this.#environment.setTimer(node.pauseMs, () => void this.#look(node))
  }

  async #look(node: WatchedNode): Promise<void> {
    const hasJustServed = node.hasServed && node.pauseMs === pauseMinMs
    node.hasServed = false
    const finding = hasJustServed ? 'ready' : await this.#probe(node)
    if (node.calls.size === 0) return
    const nowMs = this.#environment.clock.now().monotonicMs
    node.unreadySinceMs = finding === 'unready' ? (node.unreadySinceMs ?? nowMs) : null
    const isHopeless = finding === 'silent' || nowMs - (node.unreadySinceMs ?? nowMs) >= pauseMaxMs
    const isLeft = (finding === 'worse' || isHopeless) && !node.hasServed
    node.hasServed = false
    this.#lookLater(node)
    if (isLeft) for (const { waits, leave } of node.calls) if (finding === 'worse' || waits) leave()
  }

  async #probe(node: WatchedNode): Promise<Finding> {
    const others = this.#endpoints.origins.filter((origin) => origin !== node.endpoint).slice(0, comparedMax)
    const probe = new Probe(this.#environment)
    node.probe = probe
    node.pauseMs = Math.min(pauseMaxMs, 2 * node.pauseMs)
    const finding = await probe.examine(node.endpoint, others)
    probe.stop()
    node.probe = null
    return finding
  }
}
