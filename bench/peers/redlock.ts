// The Redlock driver, which follows the usual client libraries. It sets a key with a TTL on five independent Redis
// servers, and holds the lock once three succeed. To release, a script on all five deletes the key if its value still
// matches. Redlock guarantees less than the other systems: it has no log, no queue order and no fencing token.
import { createHash } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { freePorts } from '../cluster.ts'
import { byNodeRedlock, connectNodeRedlock } from './node-redlock.ts'
import { Servers } from './servers.ts'
import { byThinDriver, host, locksOfClient, ownLock } from './system.ts'
import type { Callers, ClientGroup, Contender, LockingClient, System } from './system.ts'

const serverCount = 5
const quorum = 3

const needs = { package: 'redis-server', file: '/usr/bin/redis-server' }

const deleteIfOurs = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`
const scriptHash = createHash('sha1').update(deleteIfOurs).digest('hex')

export const redlock: Contender = {
  name: 'Redlock',
  modes: [byThinDriver],
  queueModes: [],
  needs,
  isJitCompiled: false,
  start: () => RedlockServers.start(serverCount),
}

/** The unmodified library, on one server as most deployments have it, and on the five that the algorithm suggests. */
export const nodeRedlocks: readonly Contender[] = [1, serverCount].map((count) => ({
  name: `${count} x Redis with appendfsync always`,
  modes: [byNodeRedlock],
  queueModes: [],
  needs,
  isJitCompiled: false,
  start: () => RedlockServers.start(count),
}))

class RedlockServers implements System {
  readonly #servers: Servers
  readonly #ports: readonly number[]

  private constructor(servers: Servers, ports: readonly number[]) {
    this.#servers = servers
    this.#ports = ports
  }

  static async start(count: number): Promise<RedlockServers> {
    const ports = await freePorts(count)
    const servers = new Servers()
    for (const port of ports) {
      const directory = join(servers.directory, String(port))
      mkdirSync(directory)
      // `always` fsyncs before each reply. The more common `everysec` loses the last second of writes on power failure.
      const durability = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', '']
      servers.start('redis-server', ['--bind', host, '--port', String(port), '--dir', directory, ...durability])
    }
    await servers.until('Redis', () => Promise.all(ports.map(loadScript)))
    return new RedlockServers(servers, ports)
  }

  get pids(): readonly number[] {
    return this.#servers.pids
  }

  /** All clients share one connection per server, as with `ioredis`. Separate connections are several times slower. */
  async connect(callers: Callers): Promise<ClientGroup> {
    const { clients, mode, prefix } = callers
    if (mode === byNodeRedlock) return connectNodeRedlock(callers, this.#ports)
    const connections = this.#ports.map((port) => new RedisConnection(port))
    return {
      clients: Array.from({ length: clients }, (_, number) => new RedlockClient(prefix, number, connections)),
      async [Symbol.asyncDispose]() {
        for (const connection of connections) connection.close()
      },
    }
  }

  /** Redis does not report its number of fsyncs. */
  async syncs(): Promise<number> {
    return NaN
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#servers[Symbol.asyncDispose]()
  }
}

async function loadScript(port: number): Promise<string> {
  const connection = new RedisConnection(port)
  try {
    return await connection.call(command('SCRIPT', 'LOAD', deleteIfOurs))
  } finally {
    connection.close()
  }
}

class RedlockClient implements LockingClient {
  readonly #connections: readonly RedisConnection[]
  readonly #requests: readonly { take: string; giveBack: string }[]

  constructor(prefix: string, index: number, connections: readonly RedisConnection[]) {
    this.#connections = connections
    this.#requests = Array.from({ length: locksOfClient }, (_, lock) => {
      const key = ownLock(prefix, index, lock)
      const value = `bench-0123456789abcdef-${index}`
      return {
        take: command('SET', key, value, 'NX', 'PX', '30000'),
        giveBack: command('EVALSHA', scriptHash, '1', key, value),
      }
    })
  }

  async pair(turn: number): Promise<void> {
    const requests = this.#requests[turn % locksOfClient]
    if (requests === undefined) throw new Error('no such lock')
    await this.#atMajority(requests.take, '+OK')
    await this.#atMajority(requests.giveBack, ':1')
  }

  /** Sends the request to all servers, and waits until a majority has accepted or rejected it. */
  #atMajority(request: string, yes: string): Promise<void> {
    return new Promise((resolve, reject) => {
      let agreed = 0
      let refused = 0
      for (const connection of this.#connections)
        void connection.call(request).then(
          (response) => {
            if (response === yes && ++agreed === quorum) resolve()
            if (response !== yes && ++refused === quorum) reject(new Error(`Redlock: refused (${response})`))
          },
          (error: unknown) => reject(error instanceof Error ? error : new Error('Redlock')),
        )
    })
  }
}

/**
 * A pipelined Redis connection that parses only single-line replies, which is all that a lock needs. Commands issued in
 * the same turn of the event loop are sent together.
 */
class RedisConnection {
  readonly #socket: Socket
  readonly #calls: { resolve(response: string): void; reject(error: Error): void }[] = []
  #received = ''
  #unsent = ''

  constructor(port: number) {
    this.#socket = connect({ host, port, noDelay: true })
    this.#socket.setEncoding('latin1')
    this.#socket.on('data', (text: string) => this.#onData(text))
    this.#socket.on('error', () => {})
    this.#socket.on('close', () => {
      for (const call of this.#calls.splice(0)) call.reject(new Error('Redis closed the connection'))
    })
  }

  call(request: string): Promise<string> {
    if (this.#socket.destroyed) return Promise.reject(new Error('Redis closed the connection'))
    if (this.#unsent === '') setImmediate(() => this.#flush())
    this.#unsent += request
    return new Promise((resolve, reject) => this.#calls.push({ resolve, reject }))
  }

  close(): void {
    this.#socket.destroy()
  }

  #flush(): void {
    this.#socket.write(this.#unsent)
    this.#unsent = ''
  }

  #onData(text: string): void {
    const lines = (this.#received + text).split('\r\n')
    this.#received = lines.pop() ?? ''
    for (const line of lines) this.#calls.shift()?.resolve(line)
  }
}

function command(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`
}
