// An HTTPS gateway with a path prefix in front of all nodes. Like a load balancer with health checks, it sends each new
// request to a running node, and leaves the open ones where they are.
import { once } from 'node:events'
import { request } from 'node:http'
import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import type { Duplex } from 'node:stream'
import type { Deployment } from './deployment.ts'

const prefix = '/locks'

export class Balancer implements Disposable {
  /** Responds to requests for the notice stream in the node's place. The gateway then also declines upgrades. */
  interceptNotices: ((response: ServerResponse) => void) | null = null
  noticeRequests = 0
  readonly #server: Server
  readonly #chooseNode: () => string
  readonly #sockets = new Set<Duplex>()

  private constructor(identity: Deployment['identity'], chooseNode: () => string) {
    this.#chooseNode = chooseNode
    this.#server = createServer({ cert: identity.certificate, key: identity.key, keepAliveTimeout: 0, noDelay: true })
    this.#server.on('request', (incoming, response) => this.#relay(incoming, response))
    this.#server.on('upgrade', (incoming, socket) => this.#upgrade(incoming, socket))
    this.#server.on('connection', (socket) => {
      this.#sockets.add(socket)
      socket.on('close', () => this.#sockets.delete(socket))
    })
  }

  /** `chooseNode` returns the URL of the node that gets the next request. */
  static async open(identity: Deployment['identity'], chooseNode: () => string): Promise<Balancer> {
    const balancer = new Balancer(identity, chooseNode)
    await once(balancer.#server.listen(0, '127.0.0.1'), 'listening')
    return balancer
  }

  get endpoint(): string {
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}${prefix}`
  }

  closeConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  [Symbol.dispose](): void {
    this.#server.close()
    this.closeConnections()
  }

  #relay(incoming: IncomingMessage, response: ServerResponse): void {
    if (incoming.url?.startsWith(`${prefix}/`) !== true) return void response.writeHead(404).end()
    if (incoming.url === `${prefix}/v1/notices`) {
      this.noticeRequests++
      if (this.interceptNotices !== null) return this.interceptNotices(response)
    }
    const outgoing = this.#forward(incoming).on('error', () => response.destroy())
    // A node notices that a waiting client has gone only when its connection closes.
    response.on('close', () => response.writableEnded || outgoing.destroy())
    outgoing.on('response', (reply) => {
      response.writeHead(reply.statusCode ?? 502, reply.headers)
      pipeline(reply, response, () => {})
    })
    incoming.pipe(outgoing)
  }

  #upgrade(incoming: IncomingMessage, socket: Duplex): void {
    socket.on('error', () => {})
    const decline = (status = 426): void =>
      void socket.end(`HTTP/1.1 ${status} Declined\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`)
    if (this.interceptNotices !== null) return decline()
    const outgoing = this.#forward(incoming).on('error', () => socket.destroy())
    outgoing.on('response', (reply) => decline(reply.resume().statusCode))
    outgoing.on('upgrade', (_reply, upstream, first) => {
      if (socket.destroyed) return void upstream.destroy()
      socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: holdfast-calls\r\n\r\n')
      socket.write(first)
      pipeline(socket, upstream, socket, () => {})
    })
    outgoing.end()
  }

  #forward({ method, url = '', headers }: IncomingMessage): ClientRequest {
    return request(this.#chooseNode(), { method, path: url.slice(prefix.length), headers })
  }
}
