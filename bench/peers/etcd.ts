// The etcd cluster and its thin driver, which calls gRPC without `@grpc/grpc-js` and grants its leases in advance.
// The driver acquires an uncontended lock as etcd's `concurrency` package does: a transaction creates a key
// attached to the client's lease, and the release deletes it. Each pair takes two log entries.
import { join } from 'node:path'
import type { Address } from '../connection.ts'
import { freePorts, loopback, metricIn } from '../cluster.ts'
import type { Network } from '../cluster.ts'
import {
  releaseRequest,
  grantLease,
  hasKey,
  hasSucceeded,
  lock,
  lockKeyIn,
  acquireRequest,
  rangeRequest,
  unlock,
} from './etcd-messages.ts'
import { byEtcd3, connectEtcd3 } from './etcd3.ts'
import { GrpcConnection } from './grpc.ts'
import { Servers } from './servers.ts'
import {
  byThinDriver,
  host,
  locksOfClient,
  nodeAt,
  ownLock,
  sessionSeconds,
  sharedConnections,
  sharedLock,
} from './system.ts'
import type {
  Callers,
  ClientGroup,
  Contender,
  Follower,
  LockingClient,
  ReplicatedSystem,
  Session,
  WhileHeld,
} from './system.ts'

/** The default TTL of `concurrency.NewSession`. No measurement lasts that long, so leases need no renewal. */
const leaseSeconds = 60

export const etcd: Contender<ReplicatedSystem> = {
  name: 'etcd',
  modes: [byEtcd3, byThinDriver],
  queueModes: [byEtcd3, byThinDriver],
  needs: { package: 'etcd-server', file: '/usr/bin/etcd' },
  isJitCompiled: false,
  start: (network) => EtcdCluster.start(network),
}

interface LeasedConnection {
  readonly grpc: GrpcConnection
  readonly lease: number
}

export class EtcdCluster implements ReplicatedSystem {
  readonly #servers: Servers
  readonly addresses: readonly Address[]
  #lastLease = 0

  private constructor(servers: Servers, addresses: readonly Address[]) {
    this.#servers = servers
    this.addresses = addresses
  }

  /** Starts three etcd servers with default settings, except for addresses, data directory and log level. */
  static async start(network: Network = loopback): Promise<EtcdCluster> {
    const ports = await freePorts(6)
    const servers = new Servers()
    const urls = ports.map((port) => `http://${host}:${port}`)
    const advertised = (await network(ports.slice(3), ports)).map((port) => `http://${host}:${port}`)
    const members = advertised.map((url, number) => `m${number}=${url}`).join(',')
    for (const number of [0, 1, 2])
      servers.start('etcd', [
        ...['--name', `m${number}`, '--data-dir', join(servers.directory, `m${number}`)],
        ...['--listen-client-urls', `${urls[number]}`, '--advertise-client-urls', `${urls[number]}`],
        ...['--listen-peer-urls', `${urls[3 + number]}`, '--initial-advertise-peer-urls', `${advertised[number]}`],
        ...['--initial-cluster', members, '--logger', 'zap', '--log-level', 'error'],
      ])
    const cluster = new EtcdCluster(
      servers,
      ports.slice(0, 3).map((port) => ({ host, port })),
    )
    await cluster.#leader()
    return cluster
  }

  get pids(): readonly number[] {
    return this.#servers.pids
  }

  get urls(): readonly string[] {
    return this.addresses.map(({ port }) => `http://${host}:${port}`)
  }

  async connect(callers: Callers): Promise<ClientGroup> {
    const { clients, mode, at, prefix, isContended = false } = callers
    const address = nodeAt(at, await this.#leader(), this.addresses)
    if (mode === byEtcd3) return connectEtcd3(callers, address)
    // etcd identifies a waiter by its lease, so waiters cannot share a connection's lease.
    const count = isContended ? clients : Math.min(clients, sharedConnections)
    const connections = await this.#leases(address, { count, ttlSeconds: leaseSeconds })
    return {
      clients: Array.from({ length: clients }, (_, number) => {
        const connection = connections[number % count]
        if (connection === undefined) throw new Error('no connection')
        return new EtcdClient(prefix, number, connection)
      }),
      async [Symbol.asyncDispose]() {
        for (const { grpc } of connections) grpc.close()
      },
    }
  }

  async openSessions(count: number): Promise<readonly Session[]> {
    return (await this.#leases(await this.#leader(), { count, ttlSeconds: sessionSeconds })).map(({ grpc, lease }) => ({
      async acquire(key) {
        if (!(await transact(grpc, acquireRequest(key, lease)))) throw new Error('etcd: the lock was not free')
      },
      disconnect: () => grpc.close(),
    }))
  }

  async leaderIndex(): Promise<number> {
    return this.addresses.indexOf(await this.#leader())
  }

  leaderAddress(): Promise<Address> {
    return this.#leader()
  }

  async elections(): Promise<number> {
    const each = await Promise.all(this.addresses.map(metricsOf))
    return Math.max(...each.map((metrics) => metricIn(metrics, 'etcd_server_leader_changes_seen_total')))
  }

  async follower(): Promise<Follower> {
    const address = nodeAt('follower', await this.#leader(), this.addresses)
    return {
      ...this.#servers.control(this.addresses.indexOf(address)),
      async isHeld(key) {
        const grpc = new GrpcConnection(address)
        return hasKey(await grpc.call('/etcdserverpb.KV/Range', rangeRequest(key)).finally(() => grpc.close()))
      },
    }
  }

  /** Counts fsyncs: those of the write-ahead log, plus two per database commit (data pages, then the root). */
  async syncs(): Promise<number> {
    const each = await Promise.all(this.addresses.map(metricsOf))
    return each
      .map(
        (metrics) =>
          metricIn(metrics, 'etcd_disk_wal_fsync_duration_seconds_count') +
          2 * metricIn(metrics, 'etcd_disk_backend_commit_duration_seconds_count'),
      )
      .reduce((sum, count) => sum + count, 0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#servers[Symbol.asyncDispose]()
  }

  /** Opens connections, each with its own lease. */
  #leases(
    address: Address,
    { count, ttlSeconds }: { count: number; ttlSeconds: number },
  ): Promise<readonly LeasedConnection[]> {
    return Promise.all(
      Array.from({ length: count }, async () => {
        const grpc = new GrpcConnection(address)
        const lease = ++this.#lastLease
        await grpc.call('/etcdserverpb.Lease/LeaseGrant', grantLease(lease, ttlSeconds))
        return { grpc, lease }
      }),
    )
  }

  #leader(): Promise<Address> {
    return this.#servers.until('etcd', async () => {
      const metrics = await Promise.all(this.addresses.map(metricsOf))
      return this.addresses[metrics.findIndex((text) => metricIn(text, 'etcd_server_is_leader') === 1)] ?? null
    })
  }
}

async function metricsOf({ port }: Address): Promise<string> {
  const response = await fetch(`http://${host}:${port}/metrics`)
  return response.text()
}

class EtcdClient implements LockingClient {
  readonly #connection: GrpcConnection
  /** Requests are always the same, so they are built once. */
  readonly #requests: readonly { take: Buffer; giveBack: Buffer }[]
  readonly #lockRequest: Buffer

  constructor(prefix: string, index: number, { grpc, lease }: LeasedConnection) {
    this.#connection = grpc
    this.#lockRequest = lock(sharedLock(prefix), lease)
    this.#requests = Array.from({ length: locksOfClient }, (_, job) => {
      const key = ownLock(prefix, index, job)
      return { take: acquireRequest(key, lease), giveBack: releaseRequest(key, lease) }
    })
  }

  async pair(turn: number): Promise<void> {
    const requests = this.#requests[turn % locksOfClient]
    if (requests === undefined) throw new Error('no such lock')
    if (!(await transact(this.#connection, requests.take))) throw new Error('etcd: the lock was not free')
    if (!(await transact(this.#connection, requests.giveBack))) throw new Error('etcd: the lock was not ours')
  }

  /** Uses etcd's lock service: one blocking Lock call and one Unlock call. */
  async contendedPair(whileHeld?: WhileHeld): Promise<void> {
    const key = lockKeyIn(await this.#connection.call('/v3lockpb.Lock/Lock', this.#lockRequest))
    await whileHeld?.()
    await this.#connection.call('/v3lockpb.Lock/Unlock', unlock(key))
  }
}

async function transact(grpc: GrpcConnection, request: Buffer): Promise<boolean> {
  return hasSucceeded(await grpc.call('/etcdserverpb.KV/Txn', request))
}
