// `/metrics`: what this node counts, and what it reads from its own state on request. Anything updated during a call is
// a plain number, which becomes a metric only when somebody asks.
import { Counter, Gauge, Registry, collectDefaultMetrics } from 'prom-client'
import type { NodeId } from '../base/ids.ts'
import { Latency } from '../node/host/latency.ts'
import type { ServedNode, ServedReplica } from '../service/backend.ts'
import type { Connections } from './connections.ts'
import { figures } from './figures.ts'
import type { Figure } from './figures.ts'
import { LatencyHistogram } from './latency.ts'
import type { TlsPort } from '../tls/tls-port.ts'
import type { ResultCode } from './outcomes.ts'

/** The counters of one kind of call. */
export class Meter {
  readonly latency = new Latency()
  /** The part of it in a lock's queue, and the rest. */
  readonly inQueue = new Latency()
  readonly inStore = new Latency()
  readonly #results = new Map<ResultCode, number>()

  /**
   * `ms`: from the call to its answer. Absent if no work was done for it, so that its latency means nothing. `queuedMs`:
   * the part of it in a lock's queue; null if the call was not there.
   */
  count(result: ResultCode, ms?: number, queuedMs: number | null = null): void {
    this.#results.set(result, (this.#results.get(result) ?? 0) + 1)
    if (ms === undefined) return
    this.latency.observe(ms)
    this.inStore.observe(ms - (queuedMs ?? 0))
    if (queuedMs !== null) this.inQueue.observe(queuedMs)
  }

  get results(): ReadonlyMap<ResultCode, number> {
    return this.#results
  }
}

export interface MetricsSetup {
  readonly node: ServedNode
  readonly audit: { readonly refusals: number }
  readonly reads: { readonly open: number }
  readonly connections: Pick<Connections, 'open' | 'max' | 'refused'>
  readonly tlsPorts: readonly TlsPort[]
  /** Adds metrics of the process and its event loop. Only one server per process can have them. */
  readonly withProcess: boolean
}

export class Metrics {
  readonly #registry = new Registry()
  readonly #meters = new Map<string, Meter>()

  constructor({ node, audit, reads, connections, tlsPorts, withProcess }: MetricsSetup) {
    if (withProcess) collectDefaultMetrics({ register: this.#registry })
    this.#registerCalls()
    for (const figure of figures) this.#registerFigure(node, figure)
    this.#registerFigure(node, {
      name: 'access_refusals_total',
      help: 'Calls refused for their key, right, owner or limit; with `--access report`, those that would be.',
      read: () => audit.refusals,
      grows: true,
    })
    this.#registerReads(reads)
    this.#registerConnections(connections)
    this.#registerWrites(node)
    this.#registerSpace(node)
    this.#registerPeers(node)
    this.#registerBuild(node)
    if (tlsPorts.length > 0) this.#registerTls(tlsPorts)
  }

  /** The meter for calls with this name. */
  meter(call: string): Meter {
    const known = this.#meters.get(call)
    if (known !== undefined) return known
    const meter = new Meter()
    this.#meters.set(call, meter)
    return meter
  }

  get contentType(): string {
    return this.#registry.contentType
  }

  text(): Promise<string> {
    return this.#registry.metrics()
  }

  #registerCalls(): void {
    const registry = this.#registry
    const meters = this.#meters
    new Counter({
      name: 'holdfast_calls_total',
      help: 'Answered calls, by what was said: ok, waiting, or the code of the problem.',
      labelNames: ['call', 'said'],
      registers: [registry],
      collect() {
        this.reset()
        for (const [call, meter] of meters) for (const [said, count] of meter.results) this.inc({ call, said }, count)
      },
    })
    const histogram = (name: string, help: string, latencyOf: (meter: Meter) => Latency | null): void => {
      new LatencyHistogram({ name, help, labelNames: ['call'], registry }, () =>
        [...meters].flatMap(([call, meter]) => {
          const latency = latencyOf(meter)
          return latency === null ? [] : [[{ call }, latency]]
        }),
      )
    }
    histogram('holdfast_call_seconds', 'From the call to its answer.', ({ latency }) => latency)
    // Each takes twenty lines, so calls that were never made are left out.
    const ifAny = (latency: Latency): Latency | null => (latency.isEmpty ? null : latency)
    histogram('holdfast_call_store_seconds', "The same without the time in a lock's queue.", ({ inStore }) =>
      ifAny(inStore),
    )
    histogram('holdfast_call_queue_seconds', "Time in a lock's queue, of calls that waited there.", ({ inQueue }) =>
      ifAny(inQueue),
    )
  }

  #registerWrites(node: ServedNode): void {
    const registry = this.#registry
    const histogram = (name: string, help: string, latencyOf: (replica: ServedReplica) => Latency): void => {
      new LatencyHistogram({ name, help, labelNames: [], registry }, () =>
        node.replica === null ? [] : [[{}, latencyOf(node.replica)]],
      )
    }
    histogram('holdfast_log_write_seconds', 'Synced writes to the log.', ({ core }) => core.disk.latency)
    histogram(
      'holdfast_commit_seconds',
      'From proposing an entry, while this node led, until a majority had it on disk.',
      ({ core }) => core.commits.latency,
    )
  }

  #registerConnections(connections: MetricsSetup['connections']): void {
    const gauge = (name: string, help: string, read: () => number): void => {
      new Gauge({
        name,
        help,
        registers: [this.#registry],
        collect() {
          this.set(read())
        },
      })
    }
    gauge('holdfast_connections', 'Connections of clients.', () => connections.open)
    gauge(
      'holdfast_connections_max',
      'How many are accepted, by the limit on open files.',
      () => connections.max ?? Infinity,
    )
    new Counter({
      name: 'holdfast_connections_refused_total',
      help: 'Connections beyond that.',
      registers: [this.#registry],
      collect() {
        this.reset()
        this.inc(connections.refused)
      },
    })
  }

  #registerFigure(node: ServedNode, { name, help, read, grows }: Figure): void {
    const setup = { name: `holdfast_${name}`, help, registers: [this.#registry] }
    const value = (): number => (node.replica === null ? 0 : read(node.replica))
    if (grows === true) {
      new Counter({
        ...setup,
        collect() {
          this.reset()
          this.inc(value())
        },
      })
    } else {
      new Gauge({
        ...setup,
        collect() {
          this.set(value())
        },
      })
    }
  }

  #registerReads(reads: { readonly open: number }): void {
    new Gauge({
      name: 'holdfast_reads_open',
      help: 'Linearizable reads without an answer.',
      registers: [this.#registry],
      collect() {
        this.set(reads.open)
      },
    })
  }

  #registerSpace({ space }: ServedNode): void {
    new Gauge({
      name: 'holdfast_disk_free_bytes',
      help: 'Space left where the data lies; NaN while it is not known.',
      registers: [this.#registry],
      collect() {
        this.set(space.disk.freeBytes ?? NaN)
      },
    })
    new Gauge({
      name: 'holdfast_disk_low',
      help: '1 while new work is refused for want of disk space.',
      registers: [this.#registry],
      collect() {
        this.set(space.disk.isLow ? 1 : 0)
      },
    })
    new Gauge({
      name: 'holdfast_memory_low',
      help: '1 while new work is refused because the heap, the container or the machine is nearly full.',
      registers: [this.#registry],
      collect() {
        this.set(space.memory?.isLow === true ? 1 : 0)
      },
    })
  }

  #registerBuild({ setup: { program } }: ServedNode): void {
    new Gauge({
      name: 'holdfast_build_info',
      help: 'Always 1; the label is the version of Holdfast that this node runs.',
      labelNames: ['version'],
      registers: [this.#registry],
      collect() {
        this.set({ version: program.release }, 1)
      },
    })
  }

  #registerTls(ports: readonly TlsPort[]): void {
    new Gauge({
      name: 'holdfast_certificate_expires_timestamp_seconds',
      help: 'When the certificate of a port expires, or the first that it depends on.',
      labelNames: ['port'],
      registers: [this.#registry],
      collect() {
        for (const { setup } of ports) this.set({ port: setup.name }, setup.credentials.current.expiresAt / 1000)
      },
    })
    new Gauge({
      name: 'holdfast_connections_without_tls',
      help: 'Open connections without TLS at a port that accepts both. At 0 on all nodes, TLS can be required.',
      labelNames: ['port'],
      registers: [this.#registry],
      collect() {
        for (const { setup, plainConnections } of ports) this.set({ port: setup.name }, plainConnections)
      },
    })
  }

  #registerPeers(node: ServedNode): void {
    const { self } = node.setup
    new Gauge({
      name: 'holdfast_peer_connected',
      help: '1 when frames can be sent to this member.',
      labelNames: ['peer'],
      registers: [this.#registry],
      collect() {
        this.reset()
        for (const { id: peer } of node.members)
          if (peer !== self) this.set({ peer }, node.peers.isConnected(peer) ? 1 : 0)
      },
    })
    new Gauge({
      name: 'holdfast_peer_behind_entries',
      help: 'Log entries that this member does not have on its disk yet. Only the leader knows.',
      labelNames: ['peer'],
      registers: [this.#registry],
      collect() {
        this.reset()
        for (const [peer, entries] of behind(node.replica)) this.set({ peer }, entries)
      },
    })
  }
}

function behind(replica: ServedReplica | null): readonly (readonly [NodeId, number])[] {
  if (replica === null) return []
  const { role, log } = replica.core.raft
  if (role.kind !== 'leader') return []
  return [...role.progress].map(([peer, { matchIndex }]) => [peer, log.lastIndex - matchIndex])
}
