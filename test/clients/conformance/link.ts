// The network between a client and the node, as one endpoint. Several links look like several nodes, and a link whose
// connections fail separately looks like a load balancer. The link moves bytes, and its gateway handles whole calls.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import type { Test } from 'tap'
import { Gateway } from './gateway.ts'
import type { Upstream } from './gateway.ts'

type Direction = 'request' | 'response'

export class Link {
  url = ''
  /** `cut` closes each connection that carries data. `silent` accepts connections and data, and delivers nothing. */
  state: 'up' | 'cut' | 'silent' = 'up'
  responseDelayMs = 0
  /** How many connections the client has opened. */
  connections = 0
  /** After this many connections, the link closes new ones at once, as if other clients took every slot that frees up. */
  connectionsMax = Infinity
  /** Refuses new connections for good. The open ones keep working. */
  stopListening = (): void => {}
  readonly gateway: Gateway
  readonly #sockets = new Set<Socket>()
  readonly #hung = new WeakSet<Socket>()
  #resumed: Promise<void> | null = null
  #trigger: { direction: Direction; text: string; act: () => void } | null = null

  private constructor(gateway: Gateway) {
    this.gateway = gateway
  }

  static async open(t: Test, node: Upstream): Promise<Link> {
    const link = new Link(await Gateway.open(t, node))
    const server = createServer({ noDelay: true }, (near) => {
      if (link.connections >= link.connectionsMax) return void near.destroy()
      const far = connect({ host: '127.0.0.1', port: link.gateway.port, noDelay: true })
      link.connections++
      link.#forward('request', { from: near, to: far })
      link.#forward('response', { from: far, to: near })
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    link.stopListening = () => void server.close()
    t.teardown(() => {
      server.close()
      link.closeConnections()
    })
    link.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    link.gateway.members = [link.url]
    return link
  }

  /** Calls `act` once, before the next data that contains the text is forwarded. */
  before(direction: Direction, text: string, act: () => void): void {
    this.#trigger = { direction, text, act }
  }

  get hasTriggered(): boolean {
    return this.#trigger === null
  }

  /** Holds back all responses until the returned function is called. */
  holdResponses(): () => void {
    let resume = (): void => {}
    this.#resumed = new Promise((resolve) => (resume = resolve))
    return resume
  }

  /** Silences the open connections for good. New ones work. */
  hangConnections(): void {
    for (const socket of this.#sockets) this.#hung.add(socket)
  }

  closeConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #forward(direction: Direction, { from, to }: { from: Socket; to: Socket }): void {
    let delivered: Promise<unknown> = Promise.resolve()
    this.#sockets.add(from)
    from.setEncoding('latin1').on('error', () => {})
    from.on('close', () => {
      this.#sockets.delete(from)
      if (!this.#hung.has(from)) void delivered.then(() => to.end())
    })
    from.on('data', (data: string) => {
      const trigger = this.#trigger
      if (trigger?.direction === direction && data.includes(trigger.text)) {
        this.#trigger = null
        trigger.act()
      }
      if (this.state === 'silent') this.#hung.add(from).add(to)
      if (this.state === 'cut') from.destroy()
      if (from.destroyed || this.#hung.has(from)) return
      const delay = direction === 'response' && this.responseDelayMs > 0 ? setTimeout(this.responseDelayMs) : null
      const resumed = direction === 'response' ? this.#resumed : null
      delivered = Promise.all([delivered, delay, resumed]).then(() => to.write(data, 'latin1'))
    })
  }
}
