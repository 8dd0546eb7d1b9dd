// The part of a link that understands calls, whether they are HTTP requests or lines of a multiplexed connection. It
// records them, can respond in the node's place, and can make the node look like another one. It always replaces the
// node's address in responses, so that a client that follows the leader or the members stays on the links.
import { once } from 'node:events'
import { createServer, IncomingMessage, request } from 'node:http'
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'

type Json = Readonly<Record<string, unknown>>
/** Changes the fields of a JSON text, as a reviver of `JSON.parse` does. */
type Edit = (key: string, value: unknown) => unknown

export interface Upstream {
  readonly url: string
  readonly cluster: string
}

export interface Call {
  /** The last segment of the path, such as `renew`. */
  readonly verb: string
  readonly body: Json
  readonly receivedAt: number
  /** A gateway that limits the rate of HTTP requests does not see such a call. */
  readonly isMultiplexed: boolean
  /** The node's own response, once it has been passed on. */
  response?: Json
}

/** A response in the node's place. A body that is a string is a page of HTML. */
export interface Reply {
  readonly status: number
  readonly body: Json | string
  /** Whether the node executes the call all the same. */
  readonly isExecuted?: boolean
  /** Further headers of a page. */
  readonly headers?: OutgoingHttpHeaders
}

/** Returns a reply that looks like a node's own error. */
export function problem(status: number, code: string): Reply {
  const body = { type: `urn:holdfast:error:${code}`, title: code, status, code, detail: 'injected by the suite' }
  return { status, body, isExecuted: code === 'outcome_unknown' }
}

const muxProtocol = 'holdfast-calls'
const foreignCluster = 'f'.repeat(32)
const hopHeaders = new Set(['connection', 'keep-alive', 'upgrade', 'content-length', 'transfer-encoding'])
const unchanged: Edit = (_key, value) => value

export class Gateway {
  port = 0
  /** The addresses of the cluster as the client sees it. The first is the leader's. */
  members: readonly string[] = []
  /**
   * A foreign node belongs to another cluster, in which the same tokens happen to hold the same locks. An
   * unchecked one ignores the cluster that a request names, as it does behind a proxy that strips that header.
   */
  identity: 'own' | 'foreign' | 'foreign and unchecked' = 'own'
  allowsMultiplexing = true
  intercept: (call: Call) => Reply | undefined = () => undefined
  editRequest = unchanged
  editResponse = unchanged
  readonly calls: Call[] = []
  readonly #node: Upstream

  private constructor(node: Upstream) {
    this.#node = node
  }

  static async open(t: Test, node: Upstream): Promise<Gateway> {
    const gateway = new Gateway(node)
    // Node.js asks this property whether to hand over the socket. Java's HttpClient offers `h2c` with every request.
    class Request extends IncomingMessage {
      get upgrade(): boolean {
        return gateway.allowsMultiplexing && this.headers.upgrade === muxProtocol
      }
      set upgrade(_isOffered: boolean) {}
    }
    const server = createServer({ IncomingMessage: Request, keepAliveTimeout: 0 }, (incoming, outgoing) => {
      gateway.#serve(incoming, outgoing).catch(() => outgoing.destroy())
    })
    server.on('upgrade', (incoming, socket) => gateway.#upgrade(incoming, socket))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    gateway.port = (server.address() as AddressInfo).port
    return gateway
  }

  callsTo(verb: string): Call[] {
    return this.calls.filter((call) => call.verb === verb)
  }

  /** The latest deadline that the client can have computed, because it sent each call before the gateway got it. */
  get deadline(): number {
    return Math.max(...this.calls.map((call) => call.receivedAt + validityIn(call.response)))
  }

  async #serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const { method, url: path = '' } = incoming
    const body = this.#toNode(await text(incoming))
    const call = this.#record(path, body === '' ? {} : JSON.parse(body), false)
    const reply = this.intercept(call)
    if (reply !== undefined && reply.isExecuted !== true) return this.#reply(outgoing, reply)
    const forwarded = request(this.#node.url + path, { method, headers: this.#requestHeaders(incoming) })
    // A node notices that a waiting client has gone only when its connection closes.
    outgoing.on('close', () => outgoing.writableEnded || forwarded.destroy())
    forwarded.on('error', () => outgoing.destroy())
    const [response] = (await once(forwarded.end(body), 'response')) as [IncomingMessage]
    const { statusCode = 0, headers } = response
    if (headers['content-type'] === 'text/event-stream')
      return this.#relayEvents(response, outgoing.writeHead(statusCode, this.#responseHeaders(response)))
    if (headers['content-type']?.includes('json') !== true)
      return void response.pipe(outgoing.writeHead(statusCode, this.#responseHeaders(response)))
    const received = await text(response)
    if (reply !== undefined) return this.#reply(outgoing, reply)
    call.response = JSON.parse(received)
    respond(outgoing, { status: statusCode, headers: this.#responseHeaders(response), body: this.#toClient(received) })
  }

  /** A notice has the leader's address too. */
  async #relayEvents(response: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    for await (const line of createInterface({ input: response })) outgoing.write(`${this.#disguise(line)}\n`)
    outgoing.end()
  }

  #reply(outgoing: ServerResponse, { status, body, headers: further }: Reply): void {
    if (typeof body === 'string')
      return respond(outgoing, { status, headers: { 'content-type': 'text/html', ...further }, body })
    const ofNode = {
      'content-type': 'application/problem+json',
      'holdfast-cluster': this.#node.cluster,
      ...(body['code'] === 'no_leader' && { 'retry-after': '1' }),
    }
    const headers = 'type' in body ? ofNode : { 'content-type': 'application/json' }
    respond(outgoing, { status, headers, body: JSON.stringify(body) })
  }

  #upgrade(incoming: IncomingMessage, client: Duplex): void {
    const switching = { connection: 'Upgrade', upgrade: muxProtocol }
    const headers = { ...this.#requestHeaders(incoming), ...switching }
    const forwarded = request(`${this.#node.url}${incoming.url}`, { headers, agent: false })
    client.on('error', () => {})
    forwarded.on('error', () => client.destroy())
    // The client then falls back to HTTP requests, which get the same rejection.
    forwarded.on('response', (response) => client.end(headOf(response.resume(), { 'content-length': 0 })))
    forwarded.on('upgrade', (response, node, first) => {
      client.write(headOf(response, switching))
      node.unshift(first)
      this.#relay({ client, node: node.setNoDelay() })
    })
    forwarded.end()
  }

  #relay({ client, node }: { client: Duplex; node: Duplex }): void {
    const pending = new Map<number, { call: Call; reply: Reply | undefined }>()
    const sendReply = (id: number, { status, body }: Reply) => client.write(`${JSON.stringify({ id, status, body })}\n`)
    forEachLine({ from: client, to: node }, (received) => {
      const line = this.#toNode(received)
      const { id, path, body = {} } = JSON.parse(line)
      if (path !== undefined) {
        const call = this.#record(path, body, true)
        const reply = this.intercept(call)
        if (reply !== undefined && reply.isExecuted !== true) return void sendReply(id, reply)
        pending.set(id, { call, reply })
      }
      node.write(`${line}\n`)
    })
    forEachLine({ from: node, to: client }, (line) => {
      const { id, body } = JSON.parse(line)
      const { call, reply } = pending.get(id) ?? {}
      if (reply !== undefined) return void sendReply(id, reply)
      if (call !== undefined) call.response = body
      client.write(`${this.#toClient(line)}\n`)
    })
  }

  #record(path: string, body: Json, isMultiplexed: boolean): Call {
    const call = { verb: path.slice(path.lastIndexOf('/') + 1), body, receivedAt: performance.now(), isMultiplexed }
    this.calls.push(call)
    return call
  }

  #requestHeaders(incoming: IncomingMessage): OutgoingHttpHeaders {
    return mapHeaders(incoming, (_name, value) => this.#clusterForNode(value))
  }

  #responseHeaders(response: IncomingMessage): OutgoingHttpHeaders {
    return mapHeaders(response, (name, value) =>
      name === 'holdfast-members' ? this.members.join(',') : this.#disguise(value),
    )
  }

  #toNode(json: string): string {
    return json === '' ? json : this.#clusterForNode(JSON.stringify(JSON.parse(json, this.editRequest)))
  }

  #toClient(json: string): string {
    const edit: Edit = (key, value) =>
      key === 'members' && typeof value === 'string' ? this.members.join(',') : this.editResponse(key, value)
    return this.#disguise(JSON.stringify(JSON.parse(json, edit)))
  }

  /** Swaps the IDs of the two clusters, so that the node itself rejects a call that names the wrong one. */
  #clusterForNode(value: string): string {
    if (this.identity === 'own') return value
    const { cluster } = this.#node
    const other = this.identity === 'foreign' ? foreignCluster : cluster
    return value.replaceAll(new RegExp(`${cluster}|${foreignCluster}`, 'g'), (id) => (id === cluster ? other : cluster))
  }

  #disguise(value: string): string {
    const moved = value.replaceAll(this.#node.url, this.members[0] ?? '')
    return this.identity === 'own' ? moved : moved.replaceAll(this.#node.cluster, foreignCluster)
  }
}

/** A renewal of several sessions has a list of leases, of which a cell has only one. */
function validityIn(response: Json = {}): number {
  const lease: Json | undefined = Array.isArray(response['renewed']) ? response['renewed'][0] : response
  return Number(lease?.['validForMs'] ?? -Infinity)
}

function mapHeaders({ headers }: IncomingMessage, map: (name: string, value: string) => string): OutgoingHttpHeaders {
  const endToEnd = Object.entries(headers).filter(([name]) => !hopHeaders.has(name))
  return Object.fromEntries(endToEnd.map(([name, value]) => [name, map(name, String(value))]))
}

/** Sends the response in one write, so that a link delays or drops it as a whole. */
function respond(
  outgoing: ServerResponse,
  { status, headers, body }: { status: number; headers: OutgoingHttpHeaders; body: string },
): void {
  outgoing.writeHead(status, { 'content-length': Buffer.byteLength(body), ...headers }).end(body)
}

function headOf({ statusCode, statusMessage }: IncomingMessage, headers: Record<string, string | number>): string {
  const lines = Object.entries({ connection: 'close', ...headers }).map(([name, value]) => `${name}: ${value}\r\n`)
  return `HTTP/1.1 ${statusCode} ${statusMessage}\r\n${lines.join('')}\r\n`
}

/** Like a node, it closes the connection on a line that is not JSON. */
function forEachLine({ from, to }: { from: Duplex; to: Duplex }, onLine: (line: string) => void): void {
  const lines = createInterface({ input: from })
  lines.on('error', () => to.destroy()).on('close', () => to.end())
  lines.on('line', (line) => {
    try {
      if (line !== '') onLine(line)
    } catch (error) {
      from.destroy(error as Error)
    }
  })
}
