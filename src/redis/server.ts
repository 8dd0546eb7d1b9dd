// The Redis transport: it opens the port for locks and the Sentinel port, and gives each connection its session. The
// ports share the TLS settings, the access keys and the connection limit of the HTTP port.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { assert } from '../base/assert.ts'
import type { Address } from '../base/address.ts'
import type { Timer } from '../node/host/host.ts'
import type { Caller } from '../service/auth/authorizer.ts'
import { keyAuth, loginDenial } from '../service/redis/key-permissions.ts'
import { KeyService } from '../service/redis/key-service.ts'
import type { KeyServiceOptions } from '../service/redis/key-service.ts'
import type { Service } from '../service/service.ts'
import type { TlsPort } from '../tls/tls-port.ts'
import { processClock } from './clock.ts'
import type { Clock } from './clock.ts'
import { errorOf } from './commands/problems.ts'
import { Connection } from './connection.ts'
import { LockCommands } from './lock-commands.ts'
import { acceptBacklog, PortWatch } from './port-watch.ts'
import { redisLimits } from './protocol/limits.ts'
import { encode, ErrorReply } from './protocol/reply.ts'
import { Sandbox } from './scripts/sandbox.ts'
import { ScriptCache } from './scripts/script-cache.ts'
import { Sentinel } from './sentinel.ts'
import { RedisSession } from './session.ts'
import type { SessionDeps } from './session.ts'
import type { Subscribers } from './subscriptions.ts'
import { WriteWindow } from './write-window.ts'

/** After this much silence the kernel begins to probe a connection, because a machine that is gone never closes it. */
const keepAliveProbeMs = 15_000
const lingerMs = 1000
/** The limits on the steps of `drain`. They leave enough of the time for a graceful stop to the node itself. */
const drainLimits = { transferMs: 400, graceMs: 200, connectionsMs: 850, checkEveryMs: 10 }

interface Port {
  readonly createCommands: SessionDeps['createCommands']
  /** False for the Sentinel port, whose connections outlast a failover. */
  readonly servesLocks: boolean
}

export interface RedisServerOptions extends KeyServiceOptions {
  /** Default: clients connect without TLS. */
  readonly tls?: TlsPort | null
  /** Default: the clock and the timers of the process. */
  readonly clock?: Clock
}

export class RedisServer {
  readonly #service: Service
  readonly #keyService: KeyService
  readonly #tls: TlsPort | null
  readonly #clock: Clock
  readonly #watch: PortWatch
  readonly #subscribers: Subscribers = new Set()
  readonly #listeners: { readonly server: Server; readonly port: Port; readonly closed: Promise<void> }[] = []
  /** The connections whose sockets are open. */
  readonly #connections = new Set<Connection>()
  /** The connections whose sockets are closed, but whose commands still run. */
  readonly #orphans = new Set<Connection>()
  /** The connections of the port for locks, of both kinds. */
  readonly #windows = new Map<Connection, WriteWindow>()
  #sentinel: Sentinel | null = null
  #isDraining = false
  #lastId = 0
  #droppedCommands = 0

  constructor(service: Service, options: RedisServerOptions) {
    const { tls = null, clock = processClock } = options
    this.#service = service
    this.#keyService = new KeyService(service, options)
    this.#tls = tls
    this.#clock = clock
    this.#watch = new PortWatch(clock, service.node, () => this.#drainOutdated())
    service.metrics.counter(
      'redis_dropped_commands_total',
      'Redis commands that were not executed because a stall or an election had delayed them.',
      () => this.#droppedCommands,
    )
    service.metrics.gauge(
      'redis_connections',
      'Open connections on the Redis and Sentinel ports.',
      () => this.#connections.size,
    )
  }

  /** Opens the port for locks, and returns its number. */
  serveLocks(address: Address): Promise<number> {
    return this.#listen(address, this.#lockPort(new Sandbox()))
  }

  /** Returns a function that serves a connection like the port for locks does. The simulator has no real ports. */
  acceptLocks(sandbox: Sandbox): (socket: Duplex) => void {
    const port = this.#lockPort(sandbox)
    return (socket) => this.#serve(socket, null, port, new WriteWindow(this.#watch, this.#watch.accept()))
  }

  /** Opens the Sentinel port, and returns its number. */
  serveSentinel(address: Address): Promise<number> {
    const sentinel = new Sentinel(this.#service.node, this.#subscribers)
    this.#sentinel = sentinel
    return this.#listen(address, { createCommands: (session) => sentinel.commandsFor(session), servesLocks: false })
  }

  /**
   * Call before the node stops, while it can still complete commands. Responds to the commands that the port for locks
   * has received, and closes it. A leader first hands over, or Sentinel would send the clients back to the closed port.
   */
  drain(drained: () => void): void {
    const { replica, setup } = this.#service.node
    // From now on, no other node may count on this one's vote when it decides whether it can stop.
    if (replica !== null) replica.operators.statuses.stopIntent = 'claimed'
    let isTransferring = replica?.leader === setup.self && replica.core.raft.voters.length > 1
    if (isTransferring) replica?.operators.transfer({ to: null, done: () => (isTransferring = false) })
    const isDrained = (): boolean => [...this.#windows.keys()].every((connection) => connection.isDrained)
    const closePort = (): void => {
      this.#isDraining = true
      for (const { server, port } of this.#listeners) if (port.servesLocks) server.close()
      for (const connection of this.#windows.keys()) connection.drain(drainLimits.graceMs)
      this.#waitUntil(isDrained, drainLimits.connectionsMs, drained)
    }
    this.#waitUntil(
      () => !isTransferring,
      drainLimits.transferMs,
      () => this.#watch.afterPoll(closePort),
    )
  }

  /** Closes each connection after the replies to the commands that have started. */
  async close(): Promise<void> {
    this.#sentinel?.stop()
    this.#watch.stop()
    this.#tls?.close()
    for (const connection of this.#connections) connection.push([], 'close')
    for (const { server } of this.#listeners) if (server.listening) server.close()
    await Promise.all(this.#listeners.map(({ closed }) => closed))
  }

  #waitUntil(condition: () => boolean, limitMs: number, then: () => void): void {
    const deadline = this.#clock.now() + limitMs
    const check = (): void => {
      if (condition() || this.#clock.now() >= deadline) then()
      else this.#clock.setTimer(drainLimits.checkEveryMs, check)
    }
    check()
  }

  #lockPort(sandbox: Sandbox): Port {
    const service = this.#service
    const dropped = (): void => {
      this.#droppedCommands++
      service.log.warn('dropped a Redis command that a stall or an election had delayed')
    }
    const keyService = this.#keyService
    const deps = { service, keyService, sandbox, scripts: new ScriptCache(sandbox), watch: this.#watch, dropped }
    return { createCommands: (session) => new LockCommands(session, deps), servesLocks: true }
  }

  /** These connections can no longer acquire. Closing them also makes their clients ask Sentinel for the master again. */
  #drainOutdated(): void {
    for (const [connection, window] of this.#windows) if (window.hasPeriodEnded) connection.drain(lingerMs)
  }

  async #listen(address: Address, port: Port): Promise<number> {
    const { log, connections, slice } = this.#service
    // A window opens with the TCP connection, because the first byte or the handshake may be delayed.
    const windows = new WeakMap<Socket, WriteWindow>()
    const serve = (socket: Socket, tcp = socket): void => {
      const window = windows.get(tcp)
      assert(window !== undefined, 'a connection is accepted before it is served')
      this.#serve(socket, tcp, port, window)
    }
    const accept =
      this.#tls?.connectionHandler({
        secure: serve,
        plain: this.#tls.setup.isRequired ? (socket) => reject(socket, 'ERR this port requires TLS') : serve,
        failed: (remote, error) => log.debug({ remote, err: error }, 'a TLS handshake failed'),
      }) ?? serve
    const options = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveProbeMs }
    const server = createServer(options, (socket) => {
      slice.accepted()
      windows.set(
        socket,
        new WriteWindow(this.#watch, port.servesLocks ? this.#watch.accept() : this.#watch.period.polled),
      )
      if (connections.add(socket)) return accept(socket)
      connections.rejected++
      reject(socket, 'ERR max number of clients reached', 0)
    })
    await once(server.listen({ backlog: acceptBacklog, ...address }), 'listening')
    server.on('error', (error) => log.warn({ err: error }, 'failed to accept a connection'))
    this.#listeners.push({ server, port, closed: new Promise((resolve) => server.once('close', resolve)) })
    return (server.address() as AddressInfo).port
  }

  /** `tcp` differs from `socket` if that is encrypted, and is null in the simulator. */
  #serve(socket: Duplex, tcp: Socket | null, { createCommands, servesLocks }: Port, window: WriteWindow): void {
    const { authorizer, connections } = this.#service
    const address = tcp?.remoteAddress ?? null
    let lifetime: Timer | undefined
    // The next command may be a renewal or a release, which the quota of connections must not prevent.
    const admit = (caller: Caller): Caller | ErrorReply => {
      const denial = loginDenial(authorizer, caller)
      if (denial !== null) return errorOf(denial, denial.code === 'unauthenticated' ? 'WRONGPASS' : undefined)
      const overQuota = tcp === null ? null : connections.assign(tcp, caller)
      if (overQuota === null) return caller
      keyAuth(authorizer, caller, 'login', []).recordDenial(overQuota)
      lifetime ??= this.#clock.setTimer(redisLimits.overQuotaMs, () => connection.push([], 'close'))
      return caller
    }
    const createHandler = (connection: Connection): RedisSession =>
      new RedisSession({
        id: ++this.#lastId,
        address,
        connection,
        subscribers: this.#subscribers,
        createCommands,
        authorizer,
        authenticate: (password, done) =>
          authorizer.identify(`Bearer ${password.trim()}`, address, (caller) => done(admit(caller))),
      })
    const finished = (): void => {
      this.#windows.delete(connection)
      this.#orphans.delete(connection)
    }
    const connection = new Connection(socket, {
      watch: this.#watch,
      slice: this.#service.slice,
      window,
      countUnsent: this.#service.unsent.follow(socket),
      createHandler,
      finished,
    })
    this.#connections.add(connection)
    if (servesLocks) this.#windows.set(connection, window)
    // A TLS handshake can end after the port was closed.
    if (servesLocks && this.#isDraining) connection.drain(drainLimits.graceMs)
    socket.once('close', () => this.#onSocketClosed(connection))
  }

  /** The connection limit no longer counts this connection, so another limit must bound the memory of its commands. */
  #onSocketClosed(connection: Connection): void {
    this.#connections.delete(connection)
    if (!this.#windows.has(connection)) return connection.destroy()
    this.#orphans.add(connection)
    if (this.#orphans.size <= redisLimits.orphans) return
    this.#service.log.warn('canceled the commands of a closed Redis connection, because too many of them are waiting')
    const [oldest] = this.#orphans
    oldest?.destroy()
  }
}

/** Closing with unread input would send a reset, which could discard the error, so the input is read for a while. */
function reject(socket: Socket, error: string, openMs = lingerMs): void {
  socket.on('error', () => {})
  socket.end(encode(new ErrorReply(error), 2))
  socket.resume()
  setTimeout(() => socket.destroy(), openMs).unref()
}
