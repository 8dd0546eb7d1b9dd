// An open-loop load generator: starts acquire/release pairs at a fixed rate, regardless of response times. If all
// connections are busy, the pair is queued and the wait counts toward its latency. A closed-loop client would hide
// stalls, because it sends nothing during them (coordinated omission).
import { Connection } from './connection.ts'
import type { Node } from './cluster.ts'
import { percentile } from './statistics.ts'

const connectionsMax = 128
/** Maximum number of queued pairs. Further pairs are dropped and counted as failed. */
const dueMax = 20_000
const tickMs = 2

/** Throughput and latency of one measurement interval. */
export interface LoadStats {
  readonly pairsPerSecond: number
  /** Latency from a pair's scheduled start until the response to its release. */
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
  /** Pairs that were dropped or did not succeed. */
  readonly failed: number
}

/** Calls `start` at a fixed rate, with the time at which each call was due. Returns a function that stops the calls. */
export function pace(perSecond: number, start: (dueAt: number) => void): () => void {
  let dueAt = performance.now()
  let timer = setTimeout(tick)
  function tick(): void {
    for (const now = performance.now(); dueAt <= now; dueAt += 1000 / perSecond) start(dueAt)
    timer = setTimeout(tick, Math.max(tickMs, Math.ceil(dueAt - performance.now())))
  }
  return () => clearTimeout(timer)
}

export class PacedLoad {
  readonly #free: { readonly connection: Connection; readonly lock: string }[]
  readonly #connections: readonly Connection[]
  readonly #stopPacing: () => void
  /** Scheduled start times of the pairs that wait for a connection, oldest first. */
  readonly #due: number[] = []
  #latenciesMs: number[] = []
  #failed = 0
  #statsSince = performance.now()

  constructor(nodes: readonly Node[], pairsPerSecond: number) {
    this.#free = Array.from({ length: connectionsMax }, (_, number) => {
      const node = nodes[number % nodes.length]
      if (node === undefined) throw new Error('no node to talk to')
      return { connection: new Connection(node.http), lock: `/v1/locks/bench%2Fpaced-${number}` }
    })
    this.#connections = this.#free.map(({ connection }) => connection)
    this.#stopPacing = pace(pairsPerSecond, (dueAt) => this.#enqueue(dueAt))
  }

  /** Returns the statistics since the previous call, and resets them. */
  takeStats(): LoadStats {
    const now = performance.now()
    const latencies = this.#latenciesMs
    const paced = {
      pairsPerSecond: (latencies.length * 1000) / (now - this.#statsSince),
      p50Ms: percentile(latencies, 0.5),
      p99Ms: percentile(latencies, 0.99),
      maxMs: percentile(latencies, 1),
      failed: this.#failed,
    }
    this.#statsSince = now
    this.#latenciesMs = []
    this.#failed = 0
    return paced
  }

  stop(): void {
    this.#stopPacing()
    this.#due.length = 0
    for (const connection of this.#connections) connection.close()
  }

  #enqueue(dueAt: number): void {
    if (this.#due.length < dueMax) this.#due.push(dueAt)
    else this.#failed++
    this.#assign()
  }

  #assign(): void {
    while (this.#due.length > 0) {
      const free = this.#free.shift()
      if (free === undefined) return
      const dueAt = this.#due.shift() ?? 0
      this.#pair(free, dueAt).then(
        () => {
          this.#free.push(free)
          this.#assign()
        },
        // The connection has closed. The load continues on the other connections.
        () => {
          this.#failed++
        },
      )
    }
  }

  async #pair({ connection, lock }: { connection: Connection; lock: string }, dueAt: number): Promise<void> {
    const requestId = `paced-${process.pid}-${dueAt.toFixed(3)}`
    const granted = await connection.post(`${lock}/acquire`, `{"requestId":"${requestId}","ttlMs":30000}`)
    const token = /"token":(\d+)/.exec(granted.body)?.[1]
    const released = granted.status === 200 && (await connection.post(`${lock}/release`, `{"token":${token}}`))
    if (released !== false && released.status === 200) this.#latenciesMs.push(performance.now() - dueAt)
    else this.#failed++
  }
}
