// Detects failed nodes while calls are pending.
//
// A dead or hung node is silent, but so is a healthy node while a request waits for a lock. A node that has been silent
// for a moment is therefore probed, once for all its calls. If the probe fails, the calls move to another node, in time
// for the election of a new leader. The probe interval grows while the calls wait.
//
// The client has three failure detectors, and each is the fastest for some fault. These probes compare endpoints,
// connection-prober.ts checks the connection on which a call waits, and `leaderMaxMs` in call.ts cuts an attempt at the leader
// short. The table has the median seconds until the grant over nine seeds, with real nodes and transports in virtual time.
//
//   fault and call                  all three  no probes  no connection prober   no leader timeout
//   follower frozen, new call             0.5        4.0                    0.5                0.5
//   leader frozen, recent waiter          1.2        4.9                    1.2                1.2
//   leader frozen, older waiter           2.6        3.3                    3.2                2.6
//   leader partitioned, new call          1.2        1.2                    1.2                3.0
//
// The connection prober mainly serves load balancers, which these runs did not simulate. Measure these cases again
// before you remove a detector or add a fourth.
import type { Timer } from '../runtime/clock.ts'
import { sleep, Stopper } from '../runtime/stop-signal.ts'
import { ExchangeError } from '../connections/exchange.ts'
import { parseProblem } from './responses.ts'
import { TransientSet } from '../../base/transient.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { Router } from './router.ts'
import type { Platform } from './platform.ts'

const intervalMinMs = 200
/** Requests of an unreachable node keep their queue positions for 12 s (DESIGN 5), which allows for two probes. */
const intervalMaxMs = 5000
const comparedMax = 2

/** An exchange whose node is probed. */
export interface ProbedExchange {
  readonly node: ProbedNode
  /** Whether the call is a long poll, whose own timeout would expire too late to save its queue position. */
  readonly waits: boolean
  readonly caller: StopSignal | undefined
  /** Aborts when the caller's signal does, or when the node is considered failed. */
  readonly signal: StopSignal
  readonly leave: () => void
}

interface ProbedNode {
  readonly endpoint: string
  readonly calls: TransientSet<ProbedExchange>
  timer: Timer | null
  probe: Probe | null
  intervalMs: number
  /** Whether the node has served a call since the last check. */
  hasServed: boolean
  /**
   * Since when the node has been unready or silent, with no better one in sight. This is tolerated briefly: during an
   * election all nodes are unready, and on a slow link all probes time out.
   */
  unreadySinceMs: number | null
}

export class NodeProber {
  readonly #environment: Platform
  readonly #router: Pick<Router, 'origins'>
  readonly #nodes = new Map<string, ProbedNode>()

  constructor(environment: Platform, router: Pick<Router, 'origins'>) {
    this.#environment = environment
    this.#router = router
  }

  watch(endpoint: string, { waits, signal }: { waits: boolean; signal: StopSignal | undefined }): ProbedExchange {
    const node = this.#nodes.get(endpoint) ?? this.#addNode(endpoint)
    const stopper = new Stopper()
    const call = { node, waits, caller: signal, signal: stopper, leave: (): void => stopper.stop() }
    node.calls.add(call)
    signal?.addEventListener('abort', call.leave, { once: true })
    if (node.intervalMs > intervalMinMs) {
      node.intervalMs = intervalMinMs
      if (node.probe === null) this.#scheduleCheck(node)
    }
    return call
  }

  /** Must be called when the exchange ends. `isServed` says whether the response showed a working node. */
  end(call: ProbedExchange, isServed: boolean): void {
    const { node, caller, leave } = call
    caller?.removeEventListener('abort', leave)
    node.hasServed ||= isServed
    node.calls.delete(call)
    if (node.calls.size > 0) return
    this.#nodes.delete(node.endpoint)
    node.timer?.cancel()
    node.probe?.stop()
  }

  #addNode(endpoint: string): ProbedNode {
    const node: ProbedNode = {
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

  #scheduleCheck(node: ProbedNode): void {
    node.timer?.cancel()
    node.timer = this.#environment.setTimer(node.intervalMs, () => void this.#check(node))
  }

  async #check(node: ProbedNode): Promise<void> {
    const hasJustServed = node.hasServed && node.intervalMs === intervalMinMs
    node.hasServed = false
    const finding = hasJustServed ? 'ready' : await this.#probe(node)
    if (node.calls.size === 0) return
    const nowMs = this.#environment.clock.now().monotonicMs
    node.unreadySinceMs = finding === 'unready' || finding === 'silent' ? (node.unreadySinceMs ?? nowMs) : null
    const isHopeless = nowMs - (node.unreadySinceMs ?? nowMs) >= intervalMaxMs
    const shouldFailOver = (finding === 'worse' || isHopeless) && !node.hasServed
    node.hasServed = false
    this.#scheduleCheck(node)
    if (shouldFailOver) for (const { waits, leave } of node.calls) if (finding === 'worse' || waits) leave()
  }

  async #probe(node: ProbedNode): Promise<ProbeResult> {
    const others = this.#router.origins.filter((origin) => origin !== node.endpoint).slice(0, comparedMax)
    const probe = new Probe(this.#environment)
    node.probe = probe
    node.intervalMs = Math.min(intervalMaxMs, 2 * node.intervalMs)
    const finding = await probe.examine(node.endpoint, others)
    probe.stop()
    node.probe = null
    return finding
  }
}

const probeMs = 1000
/** How long the probed node has to respond before other nodes are probed for comparison. */
const headStartMs = 250
/** Extra time for the probed node: after this process was blocked, all responses arrive at once and in any order. */
const graceMs = 50

type Readiness = 'ready' | 'unready' | 'silent'
/** `worse` means that another node responded while this one did not, or is ready while this one is not. */
export type ProbeResult = Readiness | 'worse'

/**
 * Checks a node's `/readyz`. Latency also depends on the network and on this process, so a node that is slow or unready
 * is compared with other nodes instead of being judged by a timeout alone.
 */
class Probe {
  readonly #environment: Platform
  readonly #stopper = new Stopper()

  constructor(environment: Platform) {
    this.#environment = environment
  }

  async examine(endpoint: string, others: readonly string[]): Promise<ProbeResult> {
    const own = this.#getReadiness(endpoint)
    const early = await Promise.race([own, this.#sleep(headStartMs)])
    if (early === 'ready') return early
    const isBetter = (other: Readiness): boolean => (early === 'unready' ? other === 'ready' : other !== 'silent')
    const comparison = this.#isAny(others, isBetter)
    if (early !== null) return (await comparison) ? 'worse' : early
    const compared = async (): Promise<ProbeResult> => {
      if (!(await comparison)) return own
      await this.#sleep(graceMs)
      return 'worse'
    }
    const verdict = compared()
    return Promise.race([verdict, own.then((late) => (late === 'silent' ? verdict : late))])
  }

  /** Aborts the probe's requests and timers. Any later result of `examine` is meaningless. */
  stop(): void {
    this.#stopper.stop()
  }

  /** Resolves to true as soon as one endpoint's readiness matches, or to false once none has. */
  #isAny(endpoints: readonly string[], is: (readiness: Readiness) => boolean): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const probes = endpoints.map(async (endpoint) => {
        if (is(await this.#getReadiness(endpoint))) resolve(true)
      })
      Promise.all(probes).then(() => resolve(false), reject)
    })
  }

  async #getReadiness(endpoint: string, { mayRepeat } = { mayRepeat: true }): Promise<Readiness> {
    const signal: StopSignal = this.#stopper
    if (signal.aborted) return 'silent'
    try {
      const response = await this.#environment.exchange({
        endpoint,
        method: 'GET',
        path: '/readyz',
        timeoutMs: probeMs,
        signal,
      })
      // A node that rejects new work (`disk_low`, `overloaded`) still serves its pending calls.
      const code = parseProblem(response)?.code
      return response.status === 503 && code !== 'disk_low' && code !== 'overloaded' ? 'unready' : 'ready'
    } catch (error) {
      if (!(error instanceof ExchangeError)) throw error
      if (error.wasStale && mayRepeat) return this.#getReadiness(endpoint, { mayRepeat: false })
      // Even an invalid response shows that the endpoint is alive.
      return error.kind === 'bad_answer' ? 'ready' : 'silent'
    }
  }

  async #sleep(delayMs: number): Promise<null> {
    await sleep(this.#environment, { delayMs, signal: this.#stopper }).catch(() => {})
    return null
  }
}
