// A TCP proxy that gives a node a round trip of 100 ms, including one for the TCP handshake.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { Test } from 'tap'

const roundTripMs = 100

/** Returns the proxy's port. It closes new connections while the node is not reachable. */
export async function startDistantLink(t: Test, url: string, isReachable: () => boolean): Promise<number> {
  const { hostname: host, port } = new URL(url)
  const server = createServer({ noDelay: true }, (near) => {
    near.on('error', () => {})
    setTimeout(() => {
      if (near.destroyed || !isReachable()) return void near.destroy()
      const far = connect({ host, port: Number(port), noDelay: true }).on('error', () => {})
      forward({ from: near, to: far })
      forward({ from: far, to: near })
    }, roundTripMs)
  })
  await once(server.listen({ host: '127.0.0.1', port: 0, backlog: 2048 }), 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

function forward({ from, to }: { from: Socket; to: Socket }): void {
  from.on('data', (chunk) => setTimeout(() => to.write(chunk), roundTripMs / 2))
  from.on('close', () => setTimeout(() => to.destroy(), roundTripMs / 2))
}
