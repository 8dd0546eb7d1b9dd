// The Redis transport: it opens the port for locks and the Sentinel port, and gives each connection its session. The
// ports share the TLS settings, the access keys and the connection limit of the HTTP port.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import type { Address } from '../base/address.ts'
import type { Caller } from '../service/auth/authorizer.ts'
import { loginDenial } from '../service/auth/key-permissions.ts'
import type { Service } from '../service/service.ts'
import type { TlsPort } from '../tls/tls-port.ts'
import { errorOf } from './commands/problems.ts'
import { Connection } from './connection.ts'
import { LockCommands } from './lock-commands.ts'
import { redisLimits } from './protocol/limits.ts'
import { encode, ErrorReply } from './protocol/reply.ts'
import { Sandbox } from './scripts/sandbox.ts'
import { ScriptCache } from './scripts/script-cache.ts'
import { Sentinel } from './sentinel.ts'
import { Session } from './session.ts'
import type { SessionDeps } from './session.ts'
import type { Subscribers } from './subscriptions.ts'
import { TimeSlice } from './time-slice.ts'

/** After this much silence the kernel begins to probe a connection, because a machine that is gone never closes it. */
const keepAliveProbeMs = 15_000
const lingerMs = 1000

export class RedisServer {
  readonly #service: Service
  readonly #tls: TlsPort | null
  readonly #slice = new TimeSlice()
  readonly #subscribers: Subscribers = new Set()
  readonly #servers: Server[] = []
  readonly #connections = new Set<Connection>()
  #sentinel: Sentinel | null = null
  #lastId = 0

  constructor(service: Service, tls: TlsPort | null) {
    this.#service = service
    this.#tls = tls
    service.metrics.gauge(
      'redis_connections',
      'Open connections on the Redis and Sentinel ports.',
      () => this.#connections.size,
    )
  }

  /** Opens the port for locks, and returns its number. */
  serveLocks(address: Address): Promise<number> {
    const sandbox = new Sandbox()
    const deps = { service: this.#service, slice: this.#slice, sandbox, scripts: new ScriptCache(sandbox) }
    return this.#listen(address, (session) => new LockCommands(session, deps))
  }

  /** Opens the Sentinel port, and returns its number. */
  serveSentinel(address: Address): Promise<number> {
    const sentinel = new Sentinel(this.#service.node, this.#subscribers)
    this.#sentinel = sentinel
    return this.#listen(address, () => sentinel)
  }

  /** Closes each connection after the replies to the commands that have started. */
  async close(): Promise<void> {
    this.#sentinel?.stop()
    this.#tls?.close()
    for (const connection of this.#connections) connection.push([], 'close')
    await Promise.all(this.#servers.map((server) => once(server.close(), 'close')))
  }

  async #listen(address: Address, createCommands: SessionDeps['createCommands']): Promise<number> {
    const { log, connections } = this.#service
    const serve = (socket: Socket, counted = socket): void => this.#serve(socket, counted, createCommands)
    const accept =
      this.#tls?.connectionHandler({
        secure: serve,
        plain: this.#tls.setup.isRequired ? (socket) => reject(socket, 'ERR this port requires TLS') : serve,
        failed: (remote, error) => log.debug({ remote, err: error }, 'a TLS handshake failed'),
      }) ?? serve
    const options = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveProbeMs }
    const server = createServer(options, (socket) => {
      if (connections.add(socket)) accept(socket)
      else reject(socket, 'ERR max number of clients reached', 0)
    })
    await once(server.listen(address), 'listening')
    server.on('error', (error) => log.warn({ err: error }, 'failed to accept a connection'))
    this.#servers.push(server)
    return (server.address() as AddressInfo).port
  }

  /** `counted` is the TCP socket, which differs from `socket` if that is encrypted. */
  #serve(socket: Socket, counted: Socket, createCommands: SessionDeps['createCommands']): void {
    const { authorizer, connections } = this.#service
    const address = counted.remoteAddress ?? null
    let lifetime: NodeJS.Timeout | undefined
    // The next command may be a renewal or a release, which the quota of connections must not prevent.
    const admit = (caller: Caller): Caller | ErrorReply => {
      const denial = loginDenial(authorizer, caller)
      if (denial !== null) return errorOf(denial, denial.code === 'unauthenticated' ? 'WRONGPASS' : undefined)
      if (connections.assign(counted, caller) !== null)
        lifetime ??= setTimeout(() => connection.push([], 'close'), redisLimits.overQuotaMs).unref()
      return caller
    }
    const createSession = (connection: Connection): Session =>
      new Session({
        id: ++this.#lastId,
        address,
        connection,
        subscribers: this.#subscribers,
        createCommands,
        authorizer,
        authenticate: (password, done) =>
          authorizer.identify(`Bearer ${password}`, address, (caller) => done(admit(caller))),
      })
    const connection = new Connection(socket, this.#slice, createSession)
    this.#connections.add(connection)
    socket.once('close', () => this.#connections.delete(connection))
  }
}

/** Closing with unread input would send a reset, which could discard the error, so the input is read for a while. */
function reject(socket: Socket, error: string, openMs = lingerMs): void {
  socket.on('error', () => {})
  socket.end(encode(new ErrorReply(error), 2))
  socket.resume()
  setTimeout(() => socket.destroy(), openMs).unref()
}
