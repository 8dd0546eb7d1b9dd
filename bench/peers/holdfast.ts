// The Holdfast driver. It acquires and releases sessionless locks over plain HTTP, with `LockClient`, or with
// node-redlock through the Redis port. Each pair takes two commands.
import { randomUUID } from 'node:crypto'
import { LockClient } from '../../src/client/index.ts'
import { BenchCluster } from '../cluster.ts'
import type { ClusterOptions, Node } from '../cluster.ts'
import { Connection } from '../connection.ts'
import { byNodeRedlock, connectNodeRedlock } from './node-redlock.ts'
import { atLeader, locksOfClient, serverOf, spread } from './system.ts'
import type { ClientGroup, Contender, LockingClient, System } from './system.ts'

/** The connection mode in which all callers share one `LockClient`. */
const oneProgram = 'by `LockClient`'

export const holdfast: Contender = {
  name: 'Holdfast',
  modes: [atLeader, spread, oneProgram],
  queueModes: [atLeader, spread, oneProgram],
  needs: null,
  needsWarmUp: true,
  start: () => HoldfastCluster.start({}),
}

export const holdfastWithRedisPort: Contender = {
  ...holdfast,
  modes: [oneProgram, byNodeRedlock],
  queueModes: [],
  start: () => HoldfastCluster.start({ servesRedis: true }),
}

class HoldfastCluster implements System {
  readonly #cluster: BenchCluster

  private constructor(cluster: BenchCluster) {
    this.#cluster = cluster
  }

  static async start(options: Partial<ClusterOptions>): Promise<HoldfastCluster> {
    return new HoldfastCluster(await BenchCluster.start(3, options))
  }

  get pids(): readonly number[] {
    return this.#cluster.nodes.flatMap(({ process: { pid } }) => (pid === undefined ? [] : [pid]))
  }

  async connect(clients: number, mode: string): Promise<ClientGroup> {
    const at = { servers: this.#cluster.nodes, leader: await this.#cluster.leader() }
    if (mode === oneProgram) return connectProgram(clients, at.leader)
    if (mode === byNodeRedlock) return connectNodeRedlock(clients, [at.leader.redisPort ?? 0])
    const connections = Array.from({ length: clients }, (_, number) => new Connection(serverOf(number, mode, at).http))
    return {
      clients: connections.map((connection, number) => new HoldfastClient(connection, number)),
      async [Symbol.asyncDispose]() {
        for (const connection of connections) connection.close()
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

function connectProgram(clients: number, { http: { host, port } }: Node): ClientGroup {
  const client = new LockClient({ endpoints: [`http://${host}:${port}`] })
  const turn = async (lock: string): Promise<void> => {
    const held = await client.acquire(lock)
    await held.release()
  }
  return {
    clients: Array.from({ length: clients }, (_, number) => ({
      pair: (pair) => turn(`bench/client-${number}/job-${pair % locksOfClient}`),
      contendedPair: () => turn('bench/one'),
    })),
    async [Symbol.asyncDispose]() {
      await client.close()
    },
  }
}

class HoldfastClient implements LockingClient {
  readonly #connection: Connection
  readonly #number: number
  /** Prefix of the request IDs. Every request has an ID, as it would need for safe retries. */
  readonly #id = randomUUID()
  #pairs = 0

  constructor(connection: Connection, number: number) {
    this.#connection = connection
    this.#number = number
  }

  pair(turn: number): Promise<void> {
    return this.#pair(`bench%2Fclient-${this.#number}%2Fjob-${turn % locksOfClient}`, 0)
  }

  contendedPair(): Promise<void> {
    return this.#pair('bench%2Fone', 60_000)
  }

  async #pair(name: string, waitMs: number): Promise<void> {
    const lock = `/v1/locks/${name}`
    const request = `{"requestId":"${this.#id}-${this.#pairs++}","ttlMs":30000,"waitMs":${waitMs}}`
    const granted = await this.#connection.post(`${lock}/acquire`, request)
    const token = /"token":(\d+)/.exec(granted.body)?.[1]
    if (granted.status !== 200 || token === undefined) throw new Error(`acquire: ${granted.status} ${granted.body}`)
    const released = await this.#connection.post(`${lock}/release`, `{"token":${token}}`)
    if (released.status !== 200) throw new Error(`release: ${released.status} ${released.body}`)
  }
}
