// The Prometheus metrics of a node. During a call only plain numbers are updated. They become metrics, together with
// values from the node's state, when the metrics are scraped.
import { Counter, Gauge, Histogram, Registry } from '@prometheus-io/client'
import type { ErrorCode } from '../api/errors.ts'
import { sharedSettingsOf } from '../base/config-source.ts'
import { slownessCauses } from '../base/enums.ts'
import type { NodeId } from '../base/ids.ts'
import { LatencyBuckets, latencyBounds } from '../node/host/latency.ts'
import type { ServedNode, ServedReplica } from '../node/node-interface.ts'
import type { TlsPort } from '../tls/tls-port.ts'
import { addProcessMetrics } from './process-metrics.ts'
import { replicaMetrics } from './replica-metrics.ts'

/** How a call ended: `ok`, `waiting`, or an error code. */
export type ResultCode = ErrorCode | 'ok' | 'waiting'

/** The counters and latencies of one operation. */
export class Meter {
  readonly latency = new LatencyBuckets()
  /** The latency, split into the time in a lock's queue and the remainder. */
  readonly inQueue = new LatencyBuckets()
  readonly inStore = new LatencyBuckets()
  readonly #results = new Map<ResultCode, number>()

  /**
   * `ms` is the time from request to response, and is absent for a call that was rejected without any work. `queuedMs`
   * is the part of it spent in a lock's queue, or null if the call was never queued.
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

type Labels = Readonly<Record<string, string>>
type Samples<Value> = readonly (readonly [Labels, Value])[]

export class Metrics {
  readonly #registry = new Registry()
  readonly #meters = new Map<string, Meter>()

  constructor(node: ServedNode) {
    this.#addCalls()
    this.#addReplica(node)
    this.#addResources(node)
    this.#addPeers(node)
  }

  /** The meter of an operation, by its label in the metrics. */
  meter(call: string): Meter {
    return this.#meters.getOrInsertComputed(call, () => new Meter())
  }

  get contentType(): string {
    return this.#registry.contentType
  }

  text(): Promise<string> {
    return this.#registry.metrics()
  }

  /** Adds `holdfast_<name>`. With `labelNames`, `read` returns one value for each set of labels. */
  gauge(name: string, help: string, read: () => number | Samples<number>, labelNames: string[] = []): void {
    new Gauge({
      ...this.#options(name, help, labelNames),
      collect() {
        this.reset()
        for (const [labels, value] of asSamples(read())) this.set(labels, value)
      },
    })
  }

  counter(name: string, help: string, read: () => number | Samples<number>, labelNames: string[] = []): void {
    new Counter({
      ...this.#options(name, help, labelNames),
      collect() {
        this.reset()
        for (const [labels, value] of asSamples(read())) this.inc(labels, value)
      },
    })
  }

  /** `eventLoop` has the waits for a time slice. */
  addOverloadWaits(node: ServedNode, eventLoop: LatencyBuckets): void {
    const help = 'Time that calls waited at this node because of load, for the event loop (`cpu`) or for the `log`.'
    void new LatencyHistogram(this.#options('overload_wait_seconds', help, ['queue']), () => [
      [{ queue: 'cpu' }, eventLoop],
      [{ queue: 'log' }, node.replica?.commandWaits ?? new LatencyBuckets()],
    ])
  }

  /** Adds the metrics of the process and its event loop. Only one node per process can have them. */
  addProcess(): void {
    addProcessMetrics(this.#registry)
  }

  addTlsPorts(ports: readonly TlsPort[]): void {
    if (ports.length === 0) return
    const gauge = (name: string, help: string, read: (port: TlsPort) => number): void =>
      this.gauge(name, help, () => ports.map((port) => [{ port: port.setup.name }, read(port)]), ['port'])
    gauge(
      'certificate_expires_timestamp_seconds',
      'Earliest expiry time in the certificate chain of a port, as a Unix timestamp.',
      ({ setup }) => setup.credentials.current.expiresAt / 1000,
    )
    gauge(
      'connections_without_tls',
      'Open plaintext connections on a port that accepts both TLS and plaintext. When this is 0 on all nodes, TLS ' +
        'can be required.',
      ({ plainConnections }) => plainConnections,
    )
  }

  #options(name: string, help: string, labelNames: string[]): MetricOptions {
    return { name: `holdfast_${name}`, help, labelNames, registers: [this.#registry] }
  }

  #addCalls(): void {
    const meters = (): [string, Meter][] => [...this.#meters]
    this.counter(
      'calls_total',
      'Completed calls, by result (label `said`): ok, waiting, or the error code.',
      () => meters().flatMap(([call, { results }]) => [...results].map(([said, n]) => [{ call, said }, n] as const)),
      ['call', 'said'],
    )
    const histogram = (name: string, help: string, part: 'latency' | 'inStore' | 'inQueue'): void =>
      void new LatencyHistogram(this.#options(name, help, ['call']), () =>
        // A histogram takes twenty lines per operation, so empty ones are omitted for the two partial latencies.
        meters().flatMap(([call, meter]) =>
          part !== 'latency' && meter[part].isEmpty ? [] : [[{ call }, meter[part]]],
        ),
      )
    histogram('call_seconds', 'Call duration, from request to response.', 'latency')
    histogram('call_store_seconds', "Call duration, excluding time spent in a lock's queue.", 'inStore')
    histogram('call_queue_seconds', "Time spent in a lock's queue, for calls that waited.", 'inQueue')
  }

  #addReplica(node: ServedNode): void {
    for (const { name, help, read, isCounter } of replicaMetrics)
      this[isCounter ? 'counter' : 'gauge'](name, help, () => (node.replica === null ? 0 : read(node.replica)))
    const histogram = (name: string, help: string, read: (replica: ServedReplica) => LatencyBuckets): void =>
      void new LatencyHistogram(this.#options(name, help, []), () =>
        node.replica === null ? [] : [[{}, read(node.replica)]],
      )
    histogram('log_write_seconds', 'Duration of synced log writes.', ({ core }) => core.disk.latency)
    histogram(
      'commit_seconds',
      'Commit latency on the leader, from proposing an entry until a quorum has it on disk.',
      ({ core }) => core.commits.latency,
    )
  }

  #addResources(node: ServedNode): void {
    const { space } = node
    this.gauge(
      'disk_free_bytes',
      'Free space on the file system of the data directory; NaN while unknown.',
      () => space.disk.freeBytes ?? NaN,
    )
    this.gauge(
      'slow',
      '1 while this node is clearly slower than a majority, by cause: disk, cpu or link.',
      () => slownessCauses.map((cause) => [{ cause }, Number(node.replica?.health.slowness?.cause === cause)]),
      ['cause'],
    )
    this.gauge('disk_low', '1 while new work is rejected because disk space is low.', () => Number(space.disk.isLow))
    this.gauge(
      'memory_low',
      '1 while new work is rejected because the heap, the container or the machine is low on memory.',
      () => Number(space.memory?.isLow === true),
    )
    this.gauge(
      'config_in_force',
      '1 if the current content of the access file, the keys of an issuer or the TLS files of a port is loaded; 0 ' +
        'if the node cannot use it and keeps the previous content.',
      () => node.configSources().map(({ name, error }) => [{ source: name }, Number(error === null)]),
      ['source'],
    )
    this.gauge(
      'config_info',
      'Always 1; the labels are a setting that must be the same on all nodes, and its value or digest on this node.',
      () => sharedSettingsOf(node.configSources()).map((labels) => [{ ...labels }, 1]),
      ['setting', 'value'],
    )
    this.gauge(
      'build_info',
      'Always 1; the label is the Holdfast release that this node runs.',
      () => [[{ version: node.setup.releaseInfo.release }, 1]],
      ['version'],
    )
  }

  #addPeers(node: ServedNode): void {
    const peers = (): NodeId[] => node.members.map(({ id }) => id).filter((id) => id !== node.setup.self)
    this.gauge(
      'peer_connected',
      '1 while this node is connected to the peer.',
      () => peers().map((peer) => [{ peer }, Number(node.peers.isConnected(peer))]),
      ['peer'],
    )
    this.gauge(
      'peer_behind_entries',
      'Replication lag: log entries that the peer does not have on disk yet. Reported only by the leader.',
      () => replicationLag(node.replica),
      ['peer'],
    )
  }
}

function asSamples(value: number | Samples<number>): Samples<number> {
  return typeof value === 'number' ? [[{}, value]] : value
}

function replicationLag(replica: ServedReplica | null): Samples<number> {
  if (replica === null) return []
  const { role, log } = replica.core.raft
  if (role.kind !== 'leader') return []
  return [...role.progress].map(([peer, { matchIndex }]) => [{ peer }, log.lastIndex - matchIndex])
}

interface MetricOptions {
  readonly name: string
  readonly help: string
  readonly labelNames: string[]
  readonly registers: Registry[]
}

/**
 * A histogram over buckets that are counted elsewhere. The library's own looks up a label set for every
 * observation, which is too slow to do for every call.
 */
class LatencyHistogram extends Histogram<string> {
  readonly #options: MetricOptions
  readonly #read: () => Samples<LatencyBuckets>

  constructor(options: MetricOptions, read: () => Samples<LatencyBuckets>) {
    super({ ...options, buckets: [...latencyBounds] })
    this.#options = options
    this.#read = read
  }

  /** Called by the registry. */
  getForPromString() {
    const { name, help } = this.#options
    const values = this.#read().flatMap(([labels, latency]) => samplesOf(name, labels, latency))
    return Promise.resolve({ name, help, type: 'histogram', values })
  }
}

function samplesOf(name: string, labels: Labels, { counts, sumS }: LatencyBuckets) {
  const samples = []
  let total = 0
  for (const [bucket, count] of counts.entries()) {
    total += count
    const le = latencyBounds[bucket] ?? '+Inf'
    samples.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total })
  }
  samples.push({ metricName: `${name}_sum`, labels, value: sumS })
  samples.push({ metricName: `${name}_count`, labels, value: total })
  return samples
}
