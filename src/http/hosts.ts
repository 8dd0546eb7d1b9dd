// Protects a node without access control against DNS rebinding. The owner of a web page can point the page's host name
// at the node's address. The browser then takes the node for the page's own server, and lets the page read every
// response. Such a request still has the page's name in `Host`, so the node serves only names that no outsider controls.
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import { sendProblem } from './response.ts'

/** Public DNS has no names without a dot, and none under `localhost`. */
const localName = /^[^.]*$|(?:^|\.)localhost\.?$/
/** It also lacks these names, by which a machine knows itself, and containers and virtual machines reach their host. */
const hostAliases = [
  'localhost.localdomain',
  'host.docker.internal',
  'host.containers.internal',
  'host.testcontainers.internal',
  'host.lima.internal',
]

export class Hosts {
  readonly #configured: ReadonlySet<string>
  /** The last header that was accepted for every connection. Most requests have the same one. */
  #accepted = ''

  /** `configured`: the host names in this node's configuration. */
  constructor(configured: readonly string[]) {
    this.#configured = new Set([...hostAliases, ...configured].map((name) => withoutFinalDot(name.toLowerCase())))
  }

  isForeign({ headers: { host = '' }, socket }: IncomingMessage): boolean {
    if (host === this.#accepted) return false
    const name = host.replace(/:\d*$/, '').toLowerCase()
    if (!this.#isKnown(name)) return !isCertified(socket, withoutFinalDot(name))
    this.#accepted = host
    return false
  }

  #isKnown(name: string): boolean {
    const isAddress = isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0
    return isAddress || localName.test(name) || this.#configured.has(withoutFinalDot(name))
  }
}

/** Must be called before any route is added. */
export function rejectForeignHosts(app: FastifyInstance, hosts: Hosts): void {
  app.addHook('onRequest', (request, reply, done) => {
    if (!hosts.isForeign(request.raw)) return done()
    sendProblem(reply, {
      code: 'foreign_origin',
      detail:
        'nothing was done: this node does not know the name in the Host header. If the name is yours, add its URL ' +
        'to --allow-origins (HOLDFAST_ALLOW_ORIGINS)',
    })
  })
}

function withoutFinalDot(name: string): string {
  return name.replace(/\.$/, '')
}

/** Whether the node's certificate on this connection has the name. */
function isCertified(socket: IncomingMessage['socket'], name: string): boolean {
  return socket instanceof TLSSocket && socket.getX509Certificate()?.checkHost(name) !== undefined
}
