// A proxy between a client and a node that drops the requests, responses or connections that a test selects. Data that
// it passes is forwarded immediately.
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import type { Test } from 'tap'

/** Whether a chunk of data is forwarded or dropped. The `cut` variants also close the connection. */
export type Fate = 'pass' | 'lose' | 'cut' | 'passAndCut'

export interface LossyProxy {
  readonly url: string
  /** Decides what happens to each chunk. A test can replace it at any time. */
  fate: (direction: 'request' | 'answer') => Fate
  /** Closes all connections, and forwards later ones to this port. */
  moveTo(port: number): void
}

/** Forwards to `port` on this machine. Everything is closed when the test ends. */
export async function startLossyProxy(t: Test, port: number): Promise<LossyProxy> {
  let target = port
  const sockets = new Set<Socket>()
  const keep = (socket: Socket): Socket => {
    sockets.add(socket)
    return socket.on('error', () => {}).on('close', () => sockets.delete(socket))
  }
  const server = createServer((client) => {
    const node = keep(connect(target, '127.0.0.1'))
    keep(client)
    carry('request', { from: client, to: node })
    carry('answer', { from: node, to: client })
  })
  const carry = (direction: 'request' | 'answer', { from, to }: { from: Socket; to: Socket }): void => {
    from.on('close', () => to.destroy())
    from.on('data', (chunk) => {
      const fate = proxy.fate(direction)
      if (fate === 'pass' || fate === 'passAndCut') to.write(chunk)
      if (fate === 'cut') to.destroy()
      if (fate === 'passAndCut') to.end()
      if (fate === 'cut' || fate === 'passAndCut') from.destroy()
    })
  }
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(async () => {
    for (const socket of sockets) socket.destroy()
    await new Promise((resolve) => server.close(resolve))
  })
  const address = server.address()
  const own = typeof address === 'object' && address !== null ? address.port : 0
  const moveTo = (next: number): void => {
    target = next
    for (const socket of sockets) socket.destroy()
  }
  const proxy: LossyProxy = { url: `http://127.0.0.1:${own}`, fate: () => 'pass', moveTo }
  return proxy
}
