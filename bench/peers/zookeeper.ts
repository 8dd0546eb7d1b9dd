// The ZooKeeper cluster and its thin driver. An uncontended lock uses the cheapest method: create an ephemeral znode,
// then delete it, in two transactions. (Curator's mutex also reads the queue.) A contended lock uses the recipe from
// ZooKeeper's documentation: sequential znodes, each watching its predecessor.
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Address } from '../connection.ts'
import { freePorts, loopback } from '../cluster.ts'
import type { Network } from '../cluster.ts'
import { byNodeZooKeeperClient, connectNodeZooKeeperClient } from './node-zookeeper-client.ts'
import { Servers } from './servers.ts'
import {
  byThinDriver,
  groupDirectory,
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
import { createRequest, deleteRequest, ZooKeeperConnection } from './zookeeper-connection.ts'

const jar = '/usr/share/java/zookeeper.jar'
const sessionTimeoutMs = 30_000

export const zooKeeper: Contender<ReplicatedSystem> = {
  name: 'ZooKeeper',
  modes: [byNodeZooKeeperClient, byThinDriver],
  queueModes: [byNodeZooKeeperClient, byThinDriver],
  needs: { package: 'zookeeper', file: jar },
  isJitCompiled: true,
  start: (network = loopback) => ZooKeeperCluster.start(network),
}

class ZooKeeperCluster implements ReplicatedSystem {
  readonly #servers: Servers
  readonly addresses: readonly Address[]

  private constructor(servers: Servers, addresses: readonly Address[]) {
    this.#servers = servers
    this.addresses = addresses
  }

  static async start(network: Network): Promise<ZooKeeperCluster> {
    const ports = await freePorts(9)
    const servers = new Servers()
    const advertised = await network(ports.slice(3, 6), ports)
    for (const number of [0, 1, 2]) {
      // A server listens on the port of its own line. Elections are not measured, so their ports are always direct.
      const members = advertised.map(
        (port, other) =>
          `server.${other + 1}=${host}:${other === number ? ports[3 + other] : port}:${ports[6 + other]}`,
      )
      const directory = join(servers.directory, `m${number}`)
      const settings = settingsOf({ directory, port: ports[number] ?? 0, members })
      mkdirSync(directory)
      writeFileSync(join(directory, 'myid'), String(number + 1))
      writeFileSync(join(directory, 'zoo.cfg'), settings.join('\n'))
      const program = ['-cp', jar, 'org.apache.zookeeper.server.quorum.QuorumPeerMain']
      // The heap size that ZooKeeper's own start script sets.
      servers.start('java', ['-Xmx1000m', ...program, join(directory, 'zoo.cfg')])
    }
    const cluster = new ZooKeeperCluster(
      servers,
      ports.slice(0, 3).map((port) => ({ host, port })),
    )
    await cluster.#create(['/bench', `/${groupDirectory}`])
    return cluster
  }

  get pids(): readonly number[] {
    return this.#servers.pids
  }

  async connect(callers: Callers): Promise<ClientGroup> {
    const { clients, mode, at, prefix, isContended = false } = callers
    await this.#create([`/${prefix}`, `/${sharedLock(prefix)}`])
    const address = nodeAt(at, await this.#leader(), this.addresses)
    if (mode === byNodeZooKeeperClient) return connectNodeZooKeeperClient(callers, address)
    const count = isContended ? clients : Math.min(clients, sharedConnections)
    const connections = await openSessions(address, { count, timeoutMs: sessionTimeoutMs })
    return {
      clients: Array.from({ length: clients }, (_, number) => {
        const connection = connections[number % connections.length]
        if (connection === undefined) throw new Error('no connection')
        return new ZooKeeperClient(connection, prefix, number)
      }),
      async [Symbol.asyncDispose]() {
        await Promise.all(connections.map((connection) => connection.close()))
      },
    }
  }

  async openSessions(count: number): Promise<readonly Session[]> {
    return (await openSessions(await this.#leader(), { count, timeoutMs: sessionSeconds * 1000 })).map(
      (connection) => ({
        async acquire(lock) {
          const error = await connection.create(createRequest(`/${lock}`, 'ephemeral'))
          if (error !== 0) throw new Error(`ZooKeeper: the lock was not free (${error})`)
        },
        disconnect: () => connection.disconnect(),
      }),
    )
  }

  async leaderIndex(): Promise<number> {
    return this.addresses.indexOf(await this.#leader())
  }

  leaderAddress(): Promise<Address> {
    return this.#leader()
  }

  /** The epoch is the upper half of the last transaction id. */
  async elections(): Promise<number> {
    const socket = connect(await this.#leader())
    socket.write('srvr')
    return Math.floor(Number(/^Zxid: (\S+)$/m.exec(await text(socket))?.[1]) / 2 ** 32)
  }

  async follower(): Promise<Follower> {
    const address = nodeAt('follower', await this.#leader(), this.addresses)
    return {
      ...this.#servers.control(this.addresses.indexOf(address)),
      async isHeld(lock) {
        const connection = await ZooKeeperConnection.open(address, sessionTimeoutMs)
        return connection.existsAfterSync(`/${lock}`).finally(() => connection.disconnect())
      },
    }
  }

  /** Counts the fsyncs of the transaction log. */
  async syncs(): Promise<number> {
    const each = await Promise.all(this.addresses.map(monitor))
    return each
      .map((figures) => Number(/^zk_cnt_fsynctime\t(\S+)$/m.exec(figures)?.[1] ?? NaN))
      .reduce((sum, count) => sum + count, 0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#servers[Symbol.asyncDispose]()
  }

  async #create(paths: readonly string[]): Promise<void> {
    const connection = await ZooKeeperConnection.open(await this.#leader(), sessionTimeoutMs)
    for (const path of paths) {
      const error = await connection.create(createRequest(path, 'persistent'))
      if (error !== 0) throw new Error(`ZooKeeper: ${path} cannot be created (${error})`)
    }
    await connection.close()
  }

  #leader(): Promise<Address> {
    return this.#servers.until('ZooKeeper', async () => {
      const each = await Promise.all(this.addresses.map(monitor))
      const states = each.map((figures) => /^zk_server_state\t(leader|follower)$/m.exec(figures)?.[1])
      return states.includes(undefined) ? null : (this.addresses[states.indexOf('leader')] ?? null)
    })
  }
}

/** Connects one at a time, because a burst overflows the server's listen backlog of 50. */
async function openSessions(
  address: Address,
  { count, timeoutMs }: { count: number; timeoutMs: number },
): Promise<ZooKeeperConnection[]> {
  const connections = []
  while (connections.length < count) connections.push(await ZooKeeperConnection.open(address, timeoutMs))
  return connections
}

/** Returns ZooKeeper's sample configuration, adapted for three servers on one machine. Fsync stays enabled. */
function settingsOf({
  directory,
  port,
  members,
}: {
  directory: string
  port: number
  members: readonly string[]
}): string[] {
  return [
    ...['tickTime=2000', 'initLimit=10', 'syncLimit=5', `dataDir=${directory}`],
    ...[`clientPort=${port}`, `clientPortAddress=${host}`, ...members],
    // Allow more than the default of 60 connections per address, because all clients have the same address.
    ...['maxClientCnxns=0', 'admin.enableServer=false', '4lw.commands.whitelist=mntr,srvr'],
    `maxSessionTimeout=${sessionSeconds * 1000}`,
  ]
}

function monitor({ port }: Address): Promise<string> {
  const socket = connect({ host, port })
  socket.write('mntr')
  return text(socket)
}

class ZooKeeperClient implements LockingClient {
  readonly #connection: ZooKeeperConnection
  readonly #queue: string
  readonly #joinQueue: Buffer
  /** Requests are always the same, so they are built once. */
  readonly #requests: readonly { take: Buffer; giveBack: Buffer }[]

  constructor(connection: ZooKeeperConnection, prefix: string, number: number) {
    this.#queue = `/${sharedLock(prefix)}`
    this.#joinQueue = createRequest(`${this.#queue}/n-`, 'numbered')
    this.#connection = connection
    this.#requests = Array.from({ length: locksOfClient }, (_, lock) => {
      const path = `/${ownLock(prefix, number, lock)}`
      return { take: createRequest(path, 'ephemeral'), giveBack: deleteRequest(path) }
    })
  }

  async pair(turn: number): Promise<void> {
    const requests = this.#requests[turn % locksOfClient]
    if (requests === undefined) throw new Error('no such lock')
    const taken = await this.#connection.create(requests.take)
    if (taken !== 0) throw new Error(`ZooKeeper: the lock was not free (${taken})`)
    const givenBack = await this.#connection.delete(requests.giveBack)
    if (givenBack !== 0) throw new Error(`ZooKeeper: the lock was not ours (${givenBack})`)
  }

  async contendedPair(whileHeld?: WhileHeld): Promise<void> {
    const queue = this.#queue
    const own = await this.#connection.createNumbered(this.#joinQueue)
    for (;;) {
      const waiting = (await this.#connection.childrenOf(queue)).sort()
      const before = waiting[waiting.indexOf(own.slice(queue.length + 1)) - 1]
      if (before === undefined) break
      await this.#connection.whenGone(`${queue}/${before}`)
    }
    await whileHeld?.()
    await this.#connection.delete(deleteRequest(own))
  }
}
