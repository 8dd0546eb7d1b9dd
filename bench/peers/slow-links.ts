// TCP relays between the nodes of a cluster, which can delay all links of one node, or of all. Every node dials the same relay
// for a given peer, so `ss` finds out which process each connection comes from.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { promisify } from 'node:util'
import { freePorts } from '../cluster.ts'
import type { Network } from '../cluster.ts'
import { host } from './system.ts'

interface SlowNode {
  readonly index: number | 'all'
  readonly pid: number
  readonly roundTripMs: number
}

export class SlowLinks implements Disposable {
  readonly #servers: Server[] = []
  #slow: SlowNode | null = null

  readonly network: Network = async (ports, taken) => {
    // The cluster has not bound its ports yet, so the system may offer them again.
    const relayed = (await freePorts(ports.length + taken.length)).filter((port) => !taken.includes(port))
    for (const [index, port] of ports.entries()) {
      const server = createServer({ noDelay: true }, (incoming) => this.#relay(incoming, { index, port }))
      this.#servers.push(server)
      await once(server.listen(relayed[index], host), 'listening')
    }
    return relayed.slice(0, ports.length)
  }

  delay(node: SlowNode): void {
    this.#slow = node
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close()
  }

  #relay(incoming: Socket, { index, port }: { index: number; port: number }): void {
    const outgoing = connect({ host, port, noDelay: true })
    let dialer = NaN
    outgoing.once('connect', () => void dialerOf(incoming).then((pid) => (dialer = pid)))
    const pass = (deliver: () => void): void => {
      const slow = this.#slow
      if (slow !== null && (slow.index === 'all' || slow.index === index || slow.pid === dialer))
        setTimeout(deliver, slow.roundTripMs / 2)
      else deliver()
    }
    const forward = (source: Socket, target: Socket): void => {
      source.on('data', (chunk) => pass(() => target.write(chunk)))
      source.on('close', () => pass(() => target.end()))
      // An error closes the socket, and the server at the other end then reconnects.
      source.on('error', () => {})
    }
    forward(incoming, outgoing)
    forward(outgoing, incoming)
  }
}

/** Returns NaN if the connection has closed. */
async function dialerOf({ remotePort, localPort }: Socket): Promise<number> {
  if (remotePort === undefined || localPort === undefined) return NaN
  const { stdout } = await promisify(execFile)('ss', ['-Htnp', `sport = :${remotePort} and dport = :${localPort}`])
  return Number(/pid=(\d+)/.exec(stdout)?.[1])
}
