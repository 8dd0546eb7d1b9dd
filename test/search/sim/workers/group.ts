// Sets up the partition group `orders` with workers of both kinds, and judges it by what their work observes.
import { once } from 'node:events'
import type { Static } from 'typebox'
import type { GroupView } from '../../../../src/api/index.ts'
import { SlowCluster } from '../liveness/cluster.ts'
import type { ClusterOptions } from '../liveness/cluster.ts'
import { HeartbeatWorker } from './heartbeat-worker.ts'
import type { Work, WorkerOptions } from './heartbeat-worker.ts'
import { Link } from './link.ts'

export const untilAborted: Work = ({ signal }) => once(signal, 'abort')

export interface Worker {
  readonly partitions: readonly (number | string)[]
  stop(): Promise<void>
  crash(): void
}

export const sizesOf = (workers: readonly Worker[]): number[] => workers.map(({ partitions }) => partitions.length)

type Setup = Partial<Omit<WorkerOptions, 'group' | 'owner'>>

export class Group {
  readonly cluster: SlowCluster
  /** Each start and end of work, such as `+a0` and `-a0` for partition 0 of worker a. */
  readonly log: string[] = []
  /** Work that started beside other work on its partition, or with a lower token than earlier work. */
  readonly violations: string[] = []
  readonly #active = new Map<string, string>()
  readonly #tokens = new Map<string, number>()
  readonly #heartbeatWorkers: HeartbeatWorker[] = []

  private constructor(cluster: SlowCluster) {
    this.cluster = cluster
  }

  static async start(options: Partial<ClusterOptions> = {}): Promise<Group> {
    return new Group(await SlowCluster.start({ nodes: 1, seed: 1, ...options }))
  }

  /** Starts a worker that sends heartbeats. */
  join(owner: string, { work = untilAborted, ...setup }: Setup): HeartbeatWorker {
    const link = new Link(this.cluster, this.#heartbeatWorkers.length)
    const options = { group: 'orders', ttlMs: 6000, owner, work: this.#observed(owner, work), ...setup }
    const worker = new HeartbeatWorker(this.cluster, link, options)
    this.#heartbeatWorkers.push(worker)
    return worker
  }

  /** Starts a worker of the Node.js client. */
  joinNode(owner: string, { work = untilAborted, count = 0, names, ttlMs = 6000 }: Setup): Worker {
    const client = this.cluster.client({ owner, ttlMs })
    const observed = this.#observed(owner, work)
    const worker = client.partitions('orders', names ?? count, observed, { onError: () => {} })
    const crash = (): void => {
      this.cluster.crashClient(client)
      for (const [partition, holder] of this.#active) if (holder === owner) this.#active.delete(partition)
    }
    return {
      get partitions() {
        return worker.partitions
      },
      stop: () => worker.stop(),
      crash,
    }
  }

  /** Lets time pass, and calls `each` after every 100 ms. */
  async pass(ms: number, each = (): void => {}): Promise<void> {
    for (let passed = 0; passed < ms; passed += 100) {
      await this.cluster.time.advance(100)
      each()
    }
  }

  /** Returns how long it took until the condition was true, or Infinity after `maxMs`. */
  async timeUntil(isMet: () => boolean, maxMs = 60_000): Promise<number> {
    for (let passed = 0; passed <= maxMs; passed += 100) {
      if (isMet()) return passed
      await this.cluster.time.advance(100)
    }
    return Infinity
  }

  /** Whether the workers run `count` partitions in even shares. */
  isBalanced(workers: readonly Worker[], count: number): boolean {
    const sizes = sizesOf(workers)
    const names = new Set(workers.flatMap(({ partitions }) => partitions.map(String)))
    const total = sizes.reduce((sum, size) => sum + size, 0)
    return total === count && names.size === count && Math.max(...sizes) - Math.min(...sizes) <= 1
  }

  async untilBalanced(workers: readonly Worker[], count: number): Promise<number> {
    const tookMs = await this.timeUntil(() => this.isBalanced(workers, count))
    if (tookMs === Infinity) throw new Error(`the workers have ${sizesOf(workers).join(', ')} of ${count} partitions`)
    return tookMs
  }

  /** Resolves after this time, or rejects when the signal aborts. */
  nap(ms: number, signal: AbortSignal): Promise<unknown> {
    return Promise.race([
      this.cluster.sleep(ms),
      once(signal, 'abort').then(() => Promise.reject(new Error('aborted'))),
    ])
  }

  async call(path: string, body?: object, method?: 'DELETE'): Promise<unknown> {
    const [id] = this.cluster.ready
    return id && (await this.cluster.finish(this.cluster.http(id, path, body, method))).body
  }

  async view(): Promise<Static<typeof GroupView>> {
    return Object(await this.call('/v1/partitions/orders'))
  }

  stop(): Promise<void> {
    for (const worker of this.#heartbeatWorkers) worker.crash()
    return this.cluster.stop()
  }

  /** Work that has lost its lock may go on. Fencing tokens protect against that. */
  #observed(owner: string, work: Work): Work {
    return async (held) => {
      const { token, signal } = held
      const partition = String(held.partition)
      const other = this.#active.get(partition)
      if (other !== undefined) this.violations.push(`${owner} started ${partition} beside ${other}`)
      if (token < (this.#tokens.get(partition) ?? 0)) this.violations.push(`${owner} started ${partition} too late`)
      this.#active.set(partition, owner)
      this.#tokens.set(partition, token)
      const end = (): void => {
        if (this.#tokens.get(partition) === token) this.#active.delete(partition)
      }
      signal.addEventListener('abort', () => (signal.reason === 'lost' || signal.reason?.code === 'lock_lost') && end())
      this.log.push(`+${owner}${partition}`)
      try {
        await work(held)
      } finally {
        end()
        this.log.push(`-${owner}${partition}`)
      }
    }
  }
}
