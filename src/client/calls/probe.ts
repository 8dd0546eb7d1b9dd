import { pause } from '../shared/pause.ts'
import { Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import { ExchangeError } from './exchange.ts'
import type { Platform } from './platform.ts'
import { parseProblem } from './problems.ts'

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
export class Probe {
  readonly #environment: Platform
  readonly #stopper = new Stopper()

  constructor(environment: Platform) {
    this.#environment = environment
  }

  async examine(endpoint: string, others: readonly string[]): Promise<ProbeResult> {
    const own = this.#getReadiness(endpoint)
    const early = await Promise.race([own, this.#pause(headStartMs)])
    if (early === 'ready') return early
    const isBetter = (other: Readiness): boolean => (early === 'unready' ? other === 'ready' : other !== 'silent')
    const comparison = this.#isAny(others, isBetter)
    if (early !== null) return (await comparison) ? 'worse' : early
    const compared = async (): Promise<ProbeResult> => {
      if (!(await comparison)) return own
      await this.#pause(graceMs)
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

  async #pause(delayMs: number): Promise<null> {
    await pause(this.#environment, { delayMs, signal: this.#stopper }).catch(() => {})
    return null
  }
}
