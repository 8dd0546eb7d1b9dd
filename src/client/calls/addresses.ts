import { request } from 'node:http'
import { Agent } from 'node:http'
import { request as tlsRequest } from 'node:https'
import type { Timers } from '../shared/clock.ts'
import { PlainAgent, SecureAgent } from './connections.ts'
import { Credentials } from '../shared/credentials.ts'

export interface Address {
  readonly send: typeof request
  readonly agent: Agent
  readonly hostname: string
  readonly port: string
  readonly hostHeader: string
  readonly credentials: Credentials
}

/** Parses endpoints into addresses, and owns the connection pools that they share. */
export class Addresses {
  readonly #agent: PlainAgent
  readonly #tlsAgent: SecureAgent
  readonly #credentials: Credentials

  constructor(timers: Timers, credentials = new Credentials()) {
    this.#credentials = credentials
    this.#agent = new PlainAgent(timers)
    this.#tlsAgent = new SecureAgent(timers, credentials)
  }

  /** Parses `http://host:port` or `https://host:port`, and selects the connection pool for it. */
  of(endpoint: string): Address {
    const { protocol, hostname, port, host } = new URL(endpoint)
    const isTls = protocol === 'https:'
    return {
      send: isTls ? tlsRequest : request,
      agent: isTls ? this.#tlsAgent : this.#agent,
      // Remove the brackets that URLs put around an IPv6 address.
      hostname: hostname.startsWith('[') ? hostname.slice(1, -1) : hostname,
      port: port === '' ? (isTls ? '443' : '80') : port,
      hostHeader: host,
      credentials: this.#credentials,
    }
  }

  /** Closes all pooled connections. */
  close(): void {
    this.#agent.destroy()
    this.#tlsAgent.destroy()
  }
}
