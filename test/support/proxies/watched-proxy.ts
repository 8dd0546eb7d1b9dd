// A proxy between a client and a node that records the path of every call, and can cut the connection.
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import type { Test } from 'tap'

/** Matches an HTTP request line, or a call on a multiplexed connection. */
const call = /^(?:(?:GET|POST|DELETE) (\S+) HTTP|\{"id":\d+,"method":"\w+","path":"([^"]+)")/gm

export class WatchedProxy {
  /** Paths of all calls, in order. */
  readonly paths: string[] = []
  readonly #port: number
  readonly #sockets = new Set<Socket>()
  #isCut = false
  #ownPort = 0

  private constructor(port: number) {
    this.#port = port
  }

  /** Forwards to `port` on this machine. Everything is closed when the test ends. */
  static async start(t: Test, port: number): Promise<WatchedProxy> {
    const proxy = new WatchedProxy(port)
    const server = createServer((client) => proxy.#forward(client))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    t.teardown(async () => {
      proxy.cut()
      await new Promise((resolve) => server.close(resolve))
    })
    const address = server.address()
    if (typeof address === 'object' && address !== null) proxy.#ownPort = address.port
    return proxy
  }

  get url(): string {
    return `http://127.0.0.1:${this.#ownPort}`
  }

  get renewals(): number {
    return this.paths.filter((path) => path.endsWith('/renew')).length
  }

  /** Closes all connections. Later ones are accepted but get no response. */
  cut(): void {
    this.#isCut = true
    for (const socket of this.#sockets) socket.destroy()
  }

  #forward(client: Socket): void {
    this.#keep(client)
    if (this.#isCut) return
    const node = this.#keep(connect(this.#port, '127.0.0.1'))
    client.on('data', (chunk) => {
      for (const [, ofRequest, ofLine = ''] of chunk.toString('latin1').matchAll(call)) {
        this.paths.push(ofRequest ?? ofLine)
      }
      node.write(chunk)
    })
    node.on('data', (chunk) => client.write(chunk))
    client.on('close', () => node.destroy())
    node.on('close', () => client.destroy())
  }

  #keep(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
  }
}
