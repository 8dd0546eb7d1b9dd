// Which web pages may change something. A browser sends a POST without a body to any address that a page names, and
// asks nobody before; it only says where the page is from, in `Origin`. So a page may act on this node only if the node
// itself, or a name that it was configured with, has served the page. Scripts and clients send no `Origin`.
//
// `Host` proves nothing. Proxies change it, and a page whose own name leads to this node (DNS rebinding) has the right one.
import type { IncomingMessage } from 'node:http'
import { TLSSocket } from 'node:tls'
import type { FastifyReply, FastifyRequest, HookHandlerDoneFunction } from 'fastify'
import { sendProblem } from './problem.ts'
import type { App } from '../service/backend.ts'

/** They change nothing, and a browser does not let a foreign page read the answer. */
const safeMethods: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS'])

export class Origins {
  readonly #known: ReadonlySet<string>

  /** `configured`: URLs under which pages of this node can be reached. */
  constructor(configured: readonly string[]) {
    this.#known = new Set(configured.map((url) => new URL(url).origin))
  }

  /** Whether a page from another address has sent the request. */
  isForeign({ headers: { origin }, socket }: IncomingMessage): boolean {
    return origin !== undefined && !this.#known.has(origin) && !ownOrigins(socket).includes(origin)
  }
}

/** To be called before any route is added. */
export function refuseForeignPages(app: App, origins: Origins): void {
  app.addHook('onRequest', (request: FastifyRequest, reply: FastifyReply, done: HookHandlerDoneFunction) => {
    if (safeMethods.has(request.method) || !origins.isForeign(request.raw)) return done()
    sendProblem(reply, {
      code: 'foreign_origin',
      detail:
        'nothing was done: a web page from another address sent this. If the page belongs to this node, name its address ' +
        'with --allow-origins',
    })
  })
}

/** The address at which the request has arrived, as a page that was loaded from there names it. */
function ownOrigins(socket: IncomingMessage['socket']): readonly string[] {
  const { localAddress, localPort } = socket
  // A URL cannot name the zone of a link-local IPv6 address (`fe80::1%eth0`), so no page comes from there.
  if (localAddress === undefined || localAddress.includes('%')) return []
  // On a socket for both families, IPv4 addresses are written as a part of IPv6.
  const address = localAddress.replace(/^::ffff:(?=\d+\.)/, '')
  const host = address.includes(':') ? `[${address}]` : address
  // Browsers never look this name up elsewhere.
  const names = address === '::1' || address.startsWith('127.') ? [host, 'localhost'] : [host]
  const scheme = socket instanceof TLSSocket ? 'https' : 'http'
  return names.map((name) => new URL(`${scheme}://${name}:${localPort}`).origin)
}
