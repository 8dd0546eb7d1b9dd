// The HTTP side of a node: a Fastify application with all routes. It does not listen by itself.
import type { Socket } from 'node:net'
import { LogController, fastify } from 'fastify'
import type { FastifyBaseLogger } from 'fastify'
import { Gate } from './access/gate.ts'
import type { GateSetup } from './access/gate.ts'
import { demandNeeds } from './access/needs.ts'
import { Problem } from '../api/index.ts'
import { addAccessRoute } from './routes/access.ts'
import { addBackupRoute } from './routes/backup.ts'
import { addClusterRoutes } from './routes/cluster.ts'
import { addConsoleRoutes } from './routes/console.ts'
import { stamp, stampAnswers } from '../service/backend.ts'
import type { App, Backend, ServedNode } from '../service/backend.ts'
import { compileSchemasWhenNeeded } from './compiled-schemas.ts'
import { Connections } from './connections.ts'
import { formats } from './formats.ts'
import { HttpServer } from './http-server.ts'
import { respondInOrder } from './pipelining.ts'
import { Origins, refuseForeignPages } from './origin.ts'
import { readJsonBodies } from './json-body.ts'
import { limits } from '../api/limits.ts'
import { addJobRoutes } from './routes/jobs.ts'
import { addLockRoutes } from './routes/locks.ts'
import { Metrics } from './metrics.ts'
import { CallTable } from './mux/call-table.ts'
import { acceptSwitches } from './mux/switch.ts'
import { addOpenApi, addOpenApiRoute } from './open-api.ts'
import { addEventRoutes } from './routes/events.ts'
import { addHealthRoutes } from './routes/health.ts'
import { refuseConnection, refuseOtherMethods, addErrorHandlers, sendError } from './error-handlers.ts'
import { addMemberRoutes } from './routes/members.ts'
import { addProclaimRoute } from './routes/proclaim.ts'
import { addRequestRoutes } from './routes/requests.ts'
import { addCallsRoute } from './routes/calls.ts'
import { ReadBarrier } from './read-barrier.ts'
import { terminateTls } from './secure-port.ts'
import type { TlsPort } from '../tls/tls-port.ts'
import { addSessionRoutes } from './routes/sessions.ts'
import { addSeveralRoutes } from './routes/several.ts'
import { addUpgradeRoute } from './routes/upgrade.ts'

export interface ServerSetup extends GateSetup {
  readonly log: FastifyBaseLogger
  /** Adds metrics of the process. Only one server per process can have them. */
  readonly withProcessMetrics: boolean
  /** Where else than at the node's own addresses pages may come from that change something. */
  readonly allowedOrigins: readonly string[]
  /** How many connections are accepted. Default: any number. */
  readonly clientsMax?: number | null
  /** Default: that of the machine. */
  readonly wallClock?: () => number
  /** Absent: clients come without TLS. */
  readonly tls?: TlsPort | undefined
  /** The ports of this node that speak TLS, for the metrics. */
  readonly tlsPorts?: readonly TlsPort[]
}

export async function buildServer(node: ServedNode, setup: ServerSetup): Promise<App> {
  const { log, withProcessMetrics, allowedOrigins, clientsMax = null, tls, tlsPorts = [] } = setup
  const reads = { open: 0 }
  const connections = new Connections(clientsMax, log)
  const barrier = new ReadBarrier(node)
  const gate = new Gate(node, barrier, setup)
  const metrics = new Metrics({
    node,
    audit: gate.audit,
    reads,
    connections,
    tlsPorts,
    withProcess: withProcessMetrics,
  })
  const backend: Backend = { node, log, metrics, gate, barrier, reads, wallClock: setup.wallClock ?? Date.now }
  const server = new HttpServer()
  const app = createApp(backend, server)
  app.addSchema(Problem)
  readJsonBodies(app)
  addErrorHandlers(app, backend)
  respondInOrder(app)
  stampAnswers(app, backend)
  connections.rejectSpareRequests(app)
  const origins = new Origins([node.setup.httpUrl, ...allowedOrigins])
  refuseForeignPages(app, origins)
  gate.guard(app)
  await addOpenApi(app)
  const routes: { url: string; method: string | string[] }[] = []
  const calls = new CallTable(app)
  app.addHook('onRoute', (route) => {
    routes.push({ url: route.url, method: route.method })
    calls.add(route)
  })
  demandNeeds(app)
  compileSchemasWhenNeeded(app)
  addOpenApiRoute(app)
  addSessionRoutes(app, backend)
  addLockRoutes(app, backend)
  addSeveralRoutes(app, backend)
  addProclaimRoute(app, backend)
  addRequestRoutes(app, backend)
  addEventRoutes(app, backend)
  addJobRoutes(app, backend)
  addClusterRoutes(app, backend)
  addUpgradeRoute(app, backend)
  addMemberRoutes(app, backend)
  addCallsRoute(app, backend)
  addAccessRoute(app, backend)
  addHealthRoutes(app, backend)
  addBackupRoute(app, backend)
  refuseOtherMethods(app, [...routes])
  // Afterwards: for programs there is nothing at these paths, whatever the method.
  addConsoleRoutes(app)
  acceptSwitches(app, backend, { server, table: calls, origins, clients: connections })
  const serve = (socket: Socket): void => server.serve(socket)
  const accept = tls === undefined ? serve : terminateTls(app, { log, clients: connections, port: tls, serve })
  server.accept = (socket) => {
    connections.add(socket)
    accept(socket)
  }
  await app.ready()
  return app
}

function createApp(backend: Backend, server: HttpServer): App {
  const app = fastify({
    logger: false,
    logController: new LogController({ disableRequestLogging: true }),
    serverFactory: (handler) => server.on('request', handler),
    bodyLimit: limits.bodyBytesMax,
    // While the server closes, the node itself answers that it is stopping.
    return503OnClosing: false,
    routerOptions: {
      // The schema limits names, in bytes.
      maxParamLength: 64 * 1024,
    },
    ajv: {
      customOptions: {
        // Requests are validated as they were sent: nothing is converted, dropped or filled in.
        coerceTypes: false,
        removeAdditional: false,
        useDefaults: false,
        allErrors: false,
        formats: Object.fromEntries(Object.entries(formats).map(([name, { isMet }]) => [name, isMet])),
      },
    },
    frameworkErrors: (error, request, reply) => {
      // These requests have no route, and so no hooks.
      stamp(backend, reply)
      sendError(backend, error, request, reply)
    },
    clientErrorHandler: (error, socket) => refuseConnection(backend, error, socket),
  })
  // A connection could not be accepted for lack of file descriptors. Its client sees it fail, and we go on. Errors
  // before the server listens are for its caller.
  app.server.once('listening', () => {
    app.server.on('error', (error) => backend.log.warn({ err: error }, 'a connection was not accepted'))
  })
  return app
}
