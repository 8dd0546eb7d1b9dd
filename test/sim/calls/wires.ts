// The simulated network between clients and nodes. A client's HTTP agent opens its connections here. They may pass
// through a proxy that does not support the upgrade to a multiplexed connection.
import { Agent, request } from 'node:http'
import type { ClientRequestArgs } from 'node:http'
import type { Address } from '../../../src/client/calls/addresses.ts'
import { watched } from '../../../src/client/calls/connections.ts'
import type { ExchangeParts } from '../../../src/client/calls/exchanges.ts'
import type { Member } from '../../../src/testing/member.ts'
import type { Random } from '../engine/random.ts'
import type { CallsEvents } from './events.ts'
import type { Party } from './party.ts'
import type { LaneStyle } from './lane.ts'
import { Wire } from './wire.ts'
import type { ProxyManner } from './wire.ts'
import type { WireEnd } from './wire-end.ts'
import { Credentials } from '../../../src/client/shared/credentials.ts'

export interface Host {
  readonly member: Member
  readonly party: Party
}

export interface WiresParts {
  readonly time: Party
  readonly random: Random
  readonly style: LaneStyle
  readonly events: CallsEvents
  hostAt(endpoint: string): Host | null
  isCut(client: Party, host: Host): boolean
  broken(error: unknown): void
}

export class Wires {
  readonly #parts: WiresParts
  readonly #open = new Set<Wire>()
  #dials = 0

  constructor(parts: WiresParts) {
    this.#parts = parts
  }

  /** The open connections, oldest first. */
  get all(): readonly Wire[] {
    return [...this.#open]
  }

  /** Whether the client has a connection to the endpoint, including one that is still being established. */
  has(client: Party, endpoint: string): boolean {
    const server = this.#parts.hostAt(endpoint)?.party
    return this.all.some((wire) => wire.client === client && wire.server === server)
  }

  /** Returns the dependencies that make a client send its calls over this network. */
  partsFor(client: Party, manner: ProxyManner): ExchangeParts {
    const clock = { now: () => ({ monotonicMs: client.now(), sinceBootMs: null }) }
    const setTimer: ExchangeParts['setTimer'] = (delayMs, fire) => client.setTimer(delayMs, fire)
    const agent = new WireAgent((endpoint) => watched({ setTimer }, this.#dial(client, manner, endpoint), 'connect'))
    return {
      clock,
      setTimer,
      addresses: { of: (endpoint) => addressOf(endpoint, agent), close: () => agent.destroy() },
    }
  }

  /** Closes the connections of a terminated process, as the kernel does. */
  ended(party: Party): void {
    for (const wire of this.#open) if (wire.client === party) wire.near.destroy()
  }

  /** Resumes delivery. Call it when a pause or a partition may have ended. */
  flush(): void {
    for (const wire of this.#open) wire.move()
  }

  heal(): void {
    this.#parts.events.breaksAtGrant = 0
    for (const wire of this.#open) wire.heal()
  }

  #dial(client: Party, manner: ProxyManner, endpoint: string): WireEnd {
    const { time, random, style, events, broken } = this.#parts
    const host = this.#parts.hostAt(endpoint)
    if (host === null) throw new Error(`${endpoint} is no node's address`)
    const wire = new Wire({
      ...{ time, style, events, broken, client, manner, server: host.party },
      random: random.fork(`wire ${++this.#dials}`),
      isCut: () => this.#parts.isCut(client, host),
    })
    this.#open.add(wire)
    wire.near.once('close', () => this.#open.delete(wire))
    const tryToConnect = (): void => {
      if (wire.near.destroyed) return
      // TCP retransmits a lost SYN.
      if (this.#parts.isCut(client, host) || !client.isRunning) return void time.setTimer(200, tryToConnect)
      if (!host.member.isUp) return wire.near.refused()
      wire.open()
      host.member.connect(wire.far)
    }
    time.setTimer(1 + Math.floor(random.exponential(style.delayMs)), tryToConnect)
    return wire.near
  }
}

class WireAgent extends Agent {
  readonly #dial: (endpoint: string) => WireEnd

  constructor(dial: (endpoint: string) => WireEnd) {
    super({ keepAlive: true })
    this.#dial = dial
  }

  override createConnection({ host, port }: ClientRequestArgs): WireEnd {
    return this.#dial(`http://${host}:${port}`)
  }
}

function addressOf(endpoint: string, agent: Agent): Address {
  const { hostname, port, host } = new URL(endpoint)
  return { send: request, agent, hostname, port, hostHeader: host, credentials: new Credentials() }
}
