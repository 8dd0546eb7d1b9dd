// A proxy between a client and a node that records the path of every call, and drops the requests, responses or
// connections that a test selects. Data that it passes is forwarded immediately.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { Test } from 'tap'

/** Whether a chunk of data is forwarded or dropped. The `cut` variants also close the connection. */
export type Fate = 'pass' | 'lose' | 'cut' | 'passAndCut'
type Direction = 'request' | 'answer'

/** Matches an HTTP request line, or a call on a multiplexed connection. */
const call = /^(?:(?:GET|POST|DELETE) (\S+) HTTP|\{"id":\d+,"method":"\w+","path":"([^"]+)")/gm

export class LossyProxy {
  url = ''
  /** The loopback port to which new connections are forwarded. */
  targetPort: number
  /** Decides what happens to each chunk. A test can replace it at any time. */
  fate: (direction: Direction) => Fate = () => 'pass'
  /** The paths of all calls that the client sent, in order. */
  readonly paths: string[] = []
  readonly #sockets = new Set<Socket>()
  #isBlackhole = false

  private constructor(targetPort: number) {
    this.targetPort = targetPort
  }

  /** Everything is closed when the test ends. */
  static async start(t: Test, targetPort: number): Promise<LossyProxy> {
    const proxy = new LossyProxy(targetPort)
    const server = createServer((client) => proxy.#accept(client))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(async () => {
      proxy.#closeConnections()
      await new Promise((resolve) => server.close(resolve))
    })
    proxy.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return proxy
  }

  get renewals(): number {
    return this.paths.filter((path) => path.endsWith('/renew')).length
  }

  /** Closes all connections, and forwards later ones to this port. */
  moveTo(port: number): void {
    this.targetPort = port
    this.#closeConnections()
  }

  /** Closes all connections. Later ones are accepted but get no response. */
  blackhole(): void {
    this.#isBlackhole = true
    this.#closeConnections()
  }

  #closeConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #accept(client: Socket): void {
    this.#track(client)
    if (this.#isBlackhole) return
    const node = connect(this.targetPort, '127.0.0.1')
    this.#track(node)
    client.on('data', (chunk) => this.#recordCalls(chunk.toString('latin1')))
    this.#forward('request', { from: client, to: node })
    this.#forward('answer', { from: node, to: client })
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket)
    socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
  }

  #recordCalls(text: string): void {
    for (const [, ofRequest, ofLine = ''] of text.matchAll(call)) this.paths.push(ofRequest ?? ofLine)
  }

  #forward(direction: Direction, { from, to }: { from: Socket; to: Socket }): void {
    from.on('close', () => to.destroy())
    from.on('data', (chunk) => {
      const fate = this.fate(direction)
      if (fate === 'pass' || fate === 'passAndCut') to.write(chunk)
      if (fate === 'cut') to.destroy()
      if (fate === 'passAndCut') to.end()
      if (fate === 'cut' || fate === 'passAndCut') from.destroy()
    })
  }
}
