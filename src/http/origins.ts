// Protects against cross-site request forgery. A browser sends a POST without a body to any address that a page names,
// without a preflight request, and only states the page's origin in `Origin`. So a page may change something only if it was
// served by this node or from a configured origin. Scripts and clients send no `Origin`.
//
// `Host` cannot be used for this: proxies change it, and with DNS rebinding a foreign page sends the expected value.
import type { IncomingMessage } from 'node:http'
import { TLSSocket } from 'node:tls'
import type { FastifyInstance, FastifyReply, FastifyRequest, HookHandlerDoneFunction } from 'fastify'
import { sendProblem } from './response.ts'

/** These methods change nothing, and browsers do not let a foreign page read the response. */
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

/** Must be called before any route is added. */
export function rejectForeignPages(app: FastifyInstance, origins: Origins): void {
  app.addHook('onRequest', (request: FastifyRequest, reply: FastifyReply, done: HookHandlerDoneFunction) => {
    if (safeMethods.has(request.method) || !origins.isForeign(request.raw)) return done()
    sendProblem(reply, {
      code: 'foreign_origin',
      detail:
        'nothing was done: a web page from another origin sent this request. If you trust the page, add its origin ' +
        'to --allow-origins',
    })
  })
}

/** The origins of a page that was loaded from the local address of this connection. */
function ownOrigins(socket: IncomingMessage['socket']): readonly string[] {
  const { localAddress, localPort } = socket
  // A URL cannot name the zone of a link-local IPv6 address (`fe80::1%eth0`), so no page comes from there.
  if (localAddress === undefined || localAddress.includes('%')) return []
  // On a socket for both families, IPv4 addresses are written as a part of IPv6.
  const address = localAddress.replace(/^::ffff:(?=\d+\.)/, '')
  const host = address.includes(':') ? `[${address}]` : address
  // Browsers always resolve `localhost` to loopback.
  const names = address === '::1' || address.startsWith('127.') ? [host, 'localhost'] : [host]
  const scheme = socket instanceof TLSSocket ? 'https' : 'http'
  return names.map((name) => new URL(`${scheme}://${name}:${localPort}`).origin)
}
