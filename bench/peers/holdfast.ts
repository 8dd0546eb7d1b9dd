// The Holdfast driver. It acquires and releases sessionless locks over plain HTTP, with `LockClient`, or with
// node-redlock through the Redis port. Each pair takes two commands.
import { randomUUID } from 'node:crypto'
import { pathToFileURL } from 'node:url'
import type * as clientLibrary from '../../src/client/index.ts'
import { compiledFile, thisBuild } from '../builds.ts'
import type { Build } from '../builds.ts'
import { BenchCluster, loopback, metricIn } from '../cluster.ts'
import type { Node } from '../cluster.ts'
import { Connection } from '../connection.ts'
import type { Address } from '../connection.ts'
import { until2xx } from '../fill-table.ts'
import { byNodeRedlock, connectNodeRedlock } from './node-redlock.ts'
import { nodeAt, ownLock, sessionSeconds, sharedLock } from './system.ts'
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

/** The connection mode in which all callers share one `LockClient`. */
export const byLockClient = '`LockClient`'
/** The connection mode in which each caller has its own HTTP connection. */
export const byPlainHttp = 'plain HTTP'

export function holdfastOf(build: Build): Contender<ReplicatedSystem> {
  // Other builds are measured in one mode only, to keep the run short.
  const modes = build === thisBuild ? ([byLockClient, byPlainHttp] as const) : ([byLockClient] as const)
  return {
    name: build.name,
    modes,
    queueModes: modes,
    needs: null,
    isJitCompiled: true,
    start: async (network = loopback) => new HoldfastCluster(await BenchCluster.start(3, { build, network }), build),
  }
}

export function holdfastWithRedisPort(build: Build): Contender {
  return {
    ...holdfastOf(build),
    modes: build === thisBuild ? [byLockClient, byNodeRedlock] : [byNodeRedlock],
    queueModes: [],
    start: async () => new HoldfastCluster(await BenchCluster.start(3, { build, servesRedis: true }), build),
  }
}

class HoldfastCluster implements ReplicatedSystem {
  readonly #cluster: BenchCluster
  readonly #build: Build

  constructor(cluster: BenchCluster, build: Build) {
    this.#cluster = cluster
    this.#build = build
  }

  get pids(): readonly number[] {
    return this.#cluster.nodes.flatMap(({ process: { pid } }) => (pid === undefined ? [] : [pid]))
  }

  get addresses(): readonly Address[] {
    return this.#cluster.nodes.map(({ http }) => http)
  }

  async connect(callers: Callers): Promise<ClientGroup> {
    const { clients, mode, at, prefix } = callers
    const node = nodeAt(at, await this.#cluster.leader(), this.#cluster.nodes)
    if (mode === byLockClient) return connectLockClient(callers, node, this.#build)
    if (mode === byNodeRedlock) return connectNodeRedlock(callers, [node.redisPort ?? 0])
    const connections = Array.from({ length: clients }, () => new Connection(node.http))
    return {
      clients: connections.map((connection, number) => new HoldfastClient(connection, prefix, number)),
      async [Symbol.asyncDispose]() {
        for (const connection of connections) connection.close()
      },
    }
  }

  async openSessions(count: number): Promise<readonly Session[]> {
    const leader = await this.#cluster.leader()
    return Promise.all(Array.from({ length: count }, () => openSession(leader)))
  }

  async leaderIndex(): Promise<number> {
    return this.#cluster.nodes.indexOf(await this.#cluster.leader())
  }

  async leaderAddress(): Promise<Address> {
    return (await this.#cluster.leader()).http
  }

  async elections(): Promise<number> {
    const connection = new Connection(await this.leaderAddress())
    return metricIn((await connection.get('/metrics').finally(() => connection.close())).body, 'holdfast_term')
  }

  async follower(): Promise<Follower> {
    const node = nodeAt('follower', await this.#cluster.leader(), this.#cluster.nodes)
    return {
      pid: () => node.process.pid ?? NaN,
      stop: () => this.#cluster.end(node, 'SIGTERM'),
      start: () => this.#cluster.restart(node),
      async isHeld(lock) {
        const connection = new Connection(node.http)
        const { status, body } = await connection.get(pathOf(lock)).finally(() => connection.close())
        if (status !== 200) throw new Error(`read: ${status} ${body}`)
        return body.includes('"token":')
      },
    }
  }

  /** Counts the fsyncs of the Raft log. */
  async syncs(): Promise<number> {
    return (await this.#cluster.costs()).logWrites
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]()
  }
}

async function openSession({ http }: Node): Promise<Session> {
  const connection = new Connection(http)
  const request = JSON.stringify({ requestId: randomUUID(), ttlMs: sessionSeconds * 1000 })
  const opened = await until2xx(connection, '/v1/sessions', request)
  const session = /"session":"([^"]+)"/.exec(opened)?.[1]
  if (session === undefined) throw new Error(`open a session: ${opened}`)
  return {
    async acquire(lock) {
      await until2xx(connection, `${pathOf(lock)}/acquire`, JSON.stringify({ session, requestId: randomUUID() }))
    },
    disconnect: () => connection.close(),
  }
}

function pathOf(lock: string): string {
  return `/v1/locks/${encodeURIComponent(lock)}`
}

/** Each build is called through its own client library. */
async function connectLockClient(
  { clients, at, prefix }: Callers,
  { http: { host, port } }: Node,
  build: Build,
): Promise<ClientGroup> {
  const { LockClient }: typeof clientLibrary = await import(pathToFileURL(compiledFile(build, 'client/index.js')).href)
  // By default the client would move to the leader, over a connection that no relay delays.
  const client = new LockClient({ endpoints: [`http://${host}:${port}`], followLeader: at === 'leader' })
  const turn = async (lock: string, whileHeld?: WhileHeld): Promise<void> => {
    const held = await client.acquire(lock)
    await whileHeld?.()
    await held.release()
  }
  return {
    clients: Array.from({ length: clients }, (_, number) => ({
      pair: (pair) => turn(ownLock(prefix, number, pair)),
      contendedPair: (whileHeld) => turn(sharedLock(prefix), whileHeld),
    })),
    async [Symbol.asyncDispose]() {
      await client.close()
    },
  }
}

class HoldfastClient implements LockingClient {
  readonly #connection: Connection
  readonly #prefix: string
  readonly #number: number
  /** Prefix of the request IDs. Every request has an ID, as it would need for safe retries. */
  readonly #id = randomUUID()
  #pairs = 0

  constructor(connection: Connection, prefix: string, number: number) {
    this.#prefix = prefix
    this.#connection = connection
    this.#number = number
  }

  pair(turn: number): Promise<void> {
    return this.#pair(ownLock(this.#prefix, this.#number, turn), 0)
  }

  contendedPair(whileHeld?: WhileHeld): Promise<void> {
    return this.#pair(sharedLock(this.#prefix), 60_000, whileHeld)
  }

  async #pair(name: string, waitMs: number, whileHeld?: WhileHeld): Promise<void> {
    const lock = pathOf(name)
    const request = `{"requestId":"${this.#id}-${this.#pairs++}","ttlMs":30000,"waitMs":${waitMs}}`
    const granted = await this.#connection.post(`${lock}/acquire`, request)
    const token = /"token":(\d+)/.exec(granted.body)?.[1]
    if (granted.status !== 200 || token === undefined) throw new Error(`acquire: ${granted.status} ${granted.body}`)
    await whileHeld?.()
    const released = await this.#connection.post(`${lock}/release`, `{"token":${token}}`)
    if (released.status !== 200) throw new Error(`release: ${released.status} ${released.body}`)
  }
}
