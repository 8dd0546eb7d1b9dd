// The HTTP transport: a Fastify application that passes requests to the service. The caller makes it listen.
import type { Socket } from 'node:net'
import { fastify, LogController } from 'fastify'
import type { FastifyInstance } from 'fastify'
import { limits } from '../api/limits.ts'
import { Problem } from '../api/problem.ts'
import { AuthContext } from '../service/auth/authorizer.ts'
import { isRelease, treatmentOf } from '../service/core/roles.ts'
import type { Service } from '../service/service.ts'
import type { TlsPort } from '../tls/tls-port.ts'
import { HttpServer } from './connections/http-server.ts'
import { closeWhileIsolated } from './connections/isolation.ts'
import { ConnectionLimit } from './connections/limit.ts'
import { respondInOrder } from './connections/pipelining.ts'
import { terminateTls } from './connections/tls.ts'
import { startInSlices } from './connections/slices.ts'
import { addConsoleRoutes } from './console.ts'
import { addErrorHandlers, rejectConnection, rejectOtherMethods, sendError } from './errors.ts'
import { Hosts, rejectForeignHosts } from './hosts.ts'
import { budgetedPayload } from './large-bodies.ts'
import { acceptUpgrades } from './mux/upgrade.ts'
import { addOpenApi } from './openapi/document.ts'
import { addPageRoutes } from './openapi/page.ts'
import { Origins, rejectForeignPages } from './origins.ts'
import { identify, inputOf, readJsonBodies } from './request.ts'
import { addCommonHeaders, HttpResponder } from './response.ts'
import { responseSchemas, routes } from './routes.ts'
import type { Route } from './routes.ts'
import { serialize } from './serializers.ts'

export interface ServerOptions {
  /** Origins besides the node's own addresses whose web pages may send requests that change something. */
  readonly allowedOrigins: readonly string[]
  /** Rejects host names other than local ones, `listenHost`, and those of the node's URL and origins. Default: off. */
  readonly hostCheck?: { readonly listenHost: string } | undefined
  /** Default: clients connect without TLS. */
  readonly tls?: TlsPort | undefined
}

export type App = FastifyInstance

/** Closing the server also closes the service. */
export async function buildServer(service: Service, options: ServerOptions): Promise<App> {
  const { allowedOrigins, hostCheck, tls } = options
  const { node, log } = service
  const server = new HttpServer()
  const connections = new ConnectionLimit(service)
  const urls = [node.setup.httpUrl, ...allowedOrigins]
  const origins = new Origins(urls)
  const hosts = hostCheck && new Hosts([hostCheck.listenHost, ...urls.map((url) => new URL(url).hostname)])
  const app = addResponseConventions(createApp(service, server), service)
  readJsonBodies(app)
  respondInOrder(app)
  startInSlices(app, service)
  closeWhileIsolated(app, service)
  app.addHook('onClose', async () => service.close())
  connections.rejectSpareRequests(app)
  if (hosts !== undefined) rejectForeignHosts(app, hosts)
  rejectForeignPages(app, origins)

  const openApiRoute = addOpenApi(app)
  const registered: { url: string; method: string | string[] }[] = []
  app.addHook('onRoute', ({ url, method }) => void registered.push({ url, method }))
  for (const route of [openApiRoute, ...routes]) addRoute(app, service, connections, route)
  rejectOtherMethods(app, [...registered])
  // Added afterwards, so that programs get 404 instead of 405 for other methods on these paths.
  addConsoleRoutes(app)
  addPageRoutes(app)
  acceptUpgrades(app, service, { server, origins, hosts, connections })

  const serve = (socket: Socket): void => server.serve(socket)
  const accept = tls === undefined ? serve : terminateTls(app, { log, port: tls, serve })
  server.accept = (socket) => {
    service.slice.accepted()
    connections.add(socket)
    accept(socket)
  }
  await app.ready()
  return app
}

/** Adds the error format, the headers and the memory budget that all responses share. */
function addResponseConventions(app: App, service: Service): App {
  app.addSchema(Problem)
  addErrorHandlers(app, service)
  app.decorateReply('logIndex', null)
  app.addHook('onSend', (_request, reply, payload, done) => {
    addCommonHeaders(service.node, reply)
    done(null, budgetedPayload(service.unsent, reply, payload))
  })
  return app
}

function addRoute(app: App, service: Service, connections: ConnectionLimit, route: Route): void {
  const { method, path, operation, tag, bodyBytesMax = limits.bodyBytesMax, noHead = false } = route
  const { isUrgent, servesHolder } = treatmentOf(operation)
  // A connection beyond its identity's quota still serves one renewal, release or public operation.
  const isAlwaysServed = operation.requires === null || servesHolder
  app.route({
    method,
    url: path,
    schema: { response: responseSchemas(route) },
    config: { isUrgent, isRelease: isRelease(operation) },
    bodyLimit: bodyBytesMax,
    exposeHeadRoute: !noHead,
    // Fastify creates its compiler for the first route that brings none, which is the small one without a tag.
    ...(tag !== undefined && {
      serializerCompiler:
        ({ schema }) =>
        (body) =>
          serialize(app, schema, body),
    }),
    handler: (request, reply) => {
      const input = inputOf(request, request.url, request.headers)
      const responder = new HttpResponder(service, reply)
      identify(service, request.raw, (caller) => {
        const overQuota = connections.assign(request.raw.socket, caller)
        if (overQuota !== null) reply.header('connection', 'close')
        if (overQuota === null || isAlwaysServed) return service.run(operation, caller, input, responder)
        new AuthContext(service.authorizer, caller, operation, input).recordDenial(overQuota)
        service.reject(responder, overQuota)
      })
    },
  })
}

function createApp(service: Service, server: HttpServer): App {
  const app = fastify({
    // With a logger, even a silent one, Fastify creates a child logger and two listeners per request, which is a tenth
    // of the cost of a request.
    logger: false,
    logController: new LogController({ disableRequestLogging: true }),
    serverFactory: (handler) => server.on('request', handler),
    bodyLimit: limits.bodyBytesMax,
    // While the server closes, the node itself responds that it is stopping.
    return503OnClosing: false,
    routerOptions: {
      // The schema limits names, in bytes.
      maxParamLength: 64 * 1024,
    },
    frameworkErrors: (error, request, reply) => {
      // These requests have no route, and so no hooks.
      addCommonHeaders(service.node, reply)
      sendError(service, error, request, reply)
    },
    clientErrorHandler: (error, socket) => rejectConnection(service, error, socket),
  })
  // A connection could not be accepted for lack of file descriptors. Only that client is affected. Errors
  // before the server listens are left to the caller of `listen`.
  app.server.once('listening', () => {
    app.server.on('error', (error) => service.log.warn({ err: error }, 'failed to accept a connection'))
  })
  return app
}
