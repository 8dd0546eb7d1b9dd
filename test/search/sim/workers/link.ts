// The network between a thin client and the nodes, which can lose, delay and duplicate calls.
import type { ExchangeResponse } from '../../../../src/client/connections/exchange.ts'
import type { SlowCluster } from '../liveness/cluster.ts'

export interface SentCall {
  readonly path: string
  readonly body: object | undefined
  readonly method?: 'DELETE'
}

export interface Reply<Body> {
  readonly status: number
  readonly body: Body & { readonly code?: string; readonly detail?: string }
  readonly sentAt: number
}

export class Link {
  isCut = false
  /** Decides for each response whether it is lost. */
  losesResponse: () => boolean = () => false
  /** Every call so far, for replays. */
  readonly sent: SentCall[] = []
  readonly #cluster: SlowCluster
  #position: number

  constructor(cluster: SlowCluster, position = 0) {
    this.#cluster = cluster
    this.#position = position
  }

  /** Makes one attempt. Returns null after an outage or a timeout, and then uses the next node. */
  async call<Body>(call: SentCall, timeoutMs: number): Promise<Reply<Body> | null> {
    const cluster = this.#cluster
    const sentAt = cluster.time.now()
    const response = await new Promise<ExchangeResponse | null>((resolve) => {
      const timer = cluster.time.setTimer(timeoutMs, () => (cluster.time.noteActivity(), resolve(null)))
      if (this.isCut) return
      this.sent.push(call)
      void this.deliver(call).then((received) => {
        if (received === null || this.isCut || this.losesResponse()) return
        timer.cancel()
        resolve(received)
      })
    })
    if (response?.status === 500) throw new Error(`${call.path}: ${JSON.stringify(response.body)}`)
    if (response !== null && response.status < 500)
      return { status: response.status, body: Object(response.body), sentAt }
    this.#position++
    await cluster.sleep(50)
    return null
  }

  /** Makes another attempt at the next node every `overdueMs`, beside the earlier ones. Returns null at the time `until`. */
  async hedge<Body>(call: SentCall, overdueMs: number, until: number): Promise<Reply<Body> | null> {
    const { time } = this.#cluster
    const sleeper = new Sleeper(this.#cluster)
    const replies: Reply<Body>[] = []
    while (replies.length === 0 && time.now() < until) {
      const position = this.#position
      void this.call<Body>(call, until - time.now()).then((reply) => {
        if (reply !== null) replies.push(reply)
        sleeper.wake()
      })
      await sleeper.sleep(Math.min(overdueMs, until - time.now()))
      if (replies.length === 0) this.#position = position + 1
    }
    return replies[0] ?? null
  }

  /** Hands a call to a node, as the network may do at any later time. */
  deliver({ path, body, method }: SentCall): Promise<ExchangeResponse | null> {
    const { ids } = this.#cluster
    const id = ids[this.#position % ids.length]
    return id === undefined ? Promise.resolve(null) : this.#cluster.http(id, path, body, method).catch(() => null)
  }
}

/** Lets a loop sleep until something happens. */
export class Sleeper {
  readonly #cluster: SlowCluster
  #isWoken = false
  #endSleep = (): void => {}

  constructor(cluster: SlowCluster) {
    this.#cluster = cluster
  }

  wake(): void {
    this.#isWoken = true
    this.#endSleep()
  }

  /** Returns at once if `wake` was called since the last sleep. */
  async sleep(ms: number): Promise<void> {
    const { time } = this.#cluster
    if (!this.#isWoken)
      await new Promise<void>((resolve) => {
        const timer = time.setTimer(ms, () => this.#endSleep())
        this.#endSleep = () => (timer.cancel(), time.noteActivity(), resolve())
      })
    this.#isWoken = false
  }
}
