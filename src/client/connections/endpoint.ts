// The parsed address of each node, with the pool of TCP or TLS connections on which its HTTP requests are sent.
import { request } from 'node:http'
import type { ClientRequest, RequestOptions } from 'node:http'
import { request as tlsRequest } from 'node:https'
import { connect, isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as tlsConnect } from 'node:tls'
import { createLookup, systemLookup } from '../../base/dns-lookup.ts'
import { publishRequest } from '../runtime/channels.ts'
import { Credentials } from '../settings/credentials.ts'
import { prefixOf } from '../settings/endpoint-list.ts'
import { Pool } from './pool.ts'
import type { Connector, PoolTime, Ticket } from './pool.ts'

/** The idle time before TCP keep-alive probes start. They detect a dead machine, which never closes its connections. */
const keepAliveProbeMs = 5000
const failedAddressesMax = 64
/** The IP addresses at which a node has failed, the most recent last. */
let failedAddresses: readonly string[] = []
const lookup = createLookup(systemLookup, () => failedAddresses)

export interface Endpoint {
  /** Adds the prefix to the path. The request waits for a connection from the pool. */
  readonly send: (options: Pick<RequestOptions, 'method' | 'path' | 'headers'>, ticket: Ticket) => ClientRequest
  readonly pool: Pool
  readonly hostHeader: string
  /** A gateway's path prefix, or an empty string. */
  readonly prefix: string
  readonly credentials: Credentials
}

export interface Destination {
  readonly host: string
  readonly port: number
  readonly isTls: boolean
}

type CreateConnector = (destination: Destination, credentials: Credentials) => Connector

export class Endpoints {
  readonly #time: PoolTime
  readonly #credentials: Credentials
  readonly #createConnector: CreateConnector
  readonly #known = new Map<string, Endpoint>()

  constructor(time: PoolTime, credentials = new Credentials(), createConnector: CreateConnector = systemConnector) {
    this.#time = time
    this.#credentials = credentials
    this.#createConnector = createConnector
  }

  of(origin: string): Endpoint {
    return this.#known.getOrInsertComputed(origin, () => this.#parse(origin))
  }

  /** Closes all connections. */
  close(): void {
    for (const { pool } of this.#known.values()) pool.close()
  }

  #parse(origin: string): Endpoint {
    const url = new URL(origin)
    const isTls = url.protocol === 'https:'
    // Remove the brackets that URLs put around an IPv6 address.
    const hostname = url.hostname.startsWith('[') ? url.hostname.slice(1, -1) : url.hostname
    const port = Number(url.port || (isTls ? 443 : 80))
    const prefix = prefixOf(origin)
    const credentials = this.#credentials
    const pool = new Pool(this.#time, this.#createConnector({ host: hostname, port, isTls }, credentials))
    const send: Endpoint['send'] = ({ method, path: given, headers }, ticket) => {
      const path = given ?? ''
      const createConnection = (_: unknown, created: (error: Error | null, socket: Duplex) => void): undefined => {
        // The type of the callback requires a socket even with an error.
        const fail = created as (error: Error) => void
        pool.take(ticket, (result) => (result instanceof Error ? fail(result) : created(null, result)))
      }
      const options = { hostname, port, method, path: prefix + path, headers, createConnection }
      // A library that intercepts requests opens its own connections, and takes the TLS options from the request.
      const sent = publishRequest(path, () =>
        isTls ? tlsRequest(Object.assign(options, credentials.tlsOptions())) : request(options),
      )
      // A request closes when its response has been read, or else with its connection. An upgrade has no response event.
      return sent.once('response', () => sent.once('close', () => pool.release(ticket)))
    }
    return { send, pool, hostHeader: url.host, prefix, credentials }
  }
}

export function systemConnector({ host, port, isTls }: Destination, credentials: Credentials): Connector {
  const options = { host, port, lookup, autoSelectFamily: true }
  let session: Buffer | undefined
  const connectWithTls = () => {
    const socket = tlsConnect({
      servername: isIP(host) === 0 ? host : '',
      session,
      ...options,
      ...credentials.tlsOptions(),
    })
    // A resumed TLS session would keep a replaced client certificate, and the trust in a removed CA.
    if (!credentials.hasTlsFiles) socket.on('session', (next) => (session = next))
    return socket.on('error', () => (session = undefined))
  }
  const connected = isTls ? 'secureConnect' : 'connect'
  return {
    connected,
    prepare: (proceed) => (isTls ? credentials.beforeConnection(proceed) : proceed()),
    connect: () => {
      const socket = isTls ? connectWithTls() : connect(options)
      // Until then, Node.js may replace the underlying socket to try another address.
      return socket.once(connected, () => socket.setNoDelay().setKeepAlive(true, keepAliveProbeMs))
    },
    avoid: (address) => {
      failedAddresses = [...failedAddresses.filter((other) => other !== address), address].slice(-failedAddressesMax)
    },
  }
}
