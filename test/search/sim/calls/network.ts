// The simulated network between clients and nodes. A client's pool opens its connections here. They may pass
// through a proxy that does not support the upgrade to a multiplexed connection.
import { Endpoints } from '../../../../src/client/connections/endpoint.ts'
import type { TransportDeps } from '../../../../src/client/connections/transport.ts'
import type { Member } from '../../../../src/testing/member.ts'
import type { Random } from '../../../support/random.ts'
import type { CallsEvents } from './rare-events.ts'
import type { VirtualProcess } from './simulated-process.ts'
import type { ProxyBehavior, SimSocket, StreamOptions } from './connection.ts'
import { SimConnection } from './connection.ts'
import { Credentials } from '../../../../src/client/settings/credentials.ts'
import { HarnessError } from '../../../support/harness-error.ts'

export interface Host {
  readonly member: Member
  readonly party: VirtualProcess
}

export interface ClientNetworkDeps {
  readonly time: VirtualProcess
  readonly random: Random
  readonly style: StreamOptions
  readonly events: CallsEvents
  hostAt(endpoint: string): Host | null
  isCut(client: VirtualProcess, host: Host): boolean
  broken(error: unknown): void
}

export class ClientNetwork {
  readonly #deps: ClientNetworkDeps
  readonly #open = new Set<SimConnection>()
  #dials = 0

  constructor(deps: ClientNetworkDeps) {
    this.#deps = deps
  }

  /** The mean delay of a chunk. */
  get delayMs(): number {
    return this.#deps.style.delayMs
  }

  /** The open connections, oldest first. */
  get all(): readonly SimConnection[] {
    return [...this.#open]
  }

  /** Whether the client has a connection to the endpoint, including one that is still being established. */
  has(client: VirtualProcess, endpoint: string): boolean {
    const server = this.#deps.hostAt(endpoint)?.party
    return this.all.some((wire) => wire.client === client && wire.server === server)
  }

  /** Returns the dependencies that make a client send its calls over this network. */
  depsFor(client: VirtualProcess, proxy: ProxyBehavior): TransportDeps {
    const clock = { now: () => ({ monotonicMs: client.now(), sinceBootMs: null }) }
    const setTimer: TransportDeps['setTimer'] = (delayMs, fire) => client.setTimer(delayMs, fire)
    const endpoints = new Endpoints({ clock, setTimer }, new Credentials(), ({ host, port }) => ({
      connected: 'connect',
      prepare: (proceed) => proceed(),
      connect: () => this.#dial(client, proxy, `http://${host}:${port}`),
      avoid: () => {},
    }))
    return { clock, setTimer, endpoints }
  }

  /** Closes the connections of a terminated process, as the kernel does. */
  ended(party: VirtualProcess): void {
    for (const wire of this.#open) if (wire.client === party) wire.clientSocket.destroy()
  }

  /** Resumes delivery. Call it when a pause or a partition may have ended. */
  flush(): void {
    for (const wire of this.#open) wire.move()
  }

  heal(): void {
    this.#deps.events.breaksAtGrant = 0
    for (const wire of this.#open) wire.heal()
  }

  #dial(client: VirtualProcess, proxy: ProxyBehavior, endpoint: string): SimSocket {
    const { time, random, style, events, broken } = this.#deps
    const host = this.#deps.hostAt(endpoint)
    if (host === null) throw new HarnessError(`${endpoint} is no node's address`)
    const wire = new SimConnection({
      ...{ time, style, events, broken, client, proxy, server: host.party },
      random: random.fork(`wire ${++this.#dials}`),
      isCut: () => this.#deps.isCut(client, host),
    })
    this.#open.add(wire)
    wire.clientSocket.once('close', () => this.#open.delete(wire))
    const tryToConnect = (): void => {
      if (wire.clientSocket.destroyed) return
      // TCP retransmits a lost SYN.
      if (this.#deps.isCut(client, host) || !client.isRunning) return void time.setTimer(200, tryToConnect)
      if (!host.member.isUp) return wire.clientSocket.refused()
      wire.open()
      host.member.connect(wire.serverSocket)
    }
    time.setTimer(1 + Math.floor(random.exponential(style.delayMs)), tryToConnect)
    return wire.clientSocket
  }
}
