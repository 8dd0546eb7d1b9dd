// Makes HTTP requests wait for their share of the event loop (service/core/time-slice.ts), before their bodies are read.
// A request whose connection has closed in the meantime is not started. The exception is a release, whose sender may not
// wait for the response. It waits after its body has been read, because a closed connection loses an unread body.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { waitedTooLong } from '../../service/core/time-slice.ts'
import type { Service } from '../../service/service.ts'
import { HttpResponder } from '../response.ts'

declare module 'fastify' {
  /** The properties of a route's operation. */
  interface FastifyContextConfig {
    readonly isUrgent?: boolean
    readonly isRelease?: boolean
  }
}

/** Must be called before any route is added. */
export function startInSlices(app: FastifyInstance, service: Service): void {
  const { slice } = service
  const wait = (request: FastifyRequest, reply: FastifyReply, done: () => void): void => {
    const { isUrgent = false, isRelease = false } = request.routeOptions.config
    slice.wait(isUrgent, (isOverdue) => {
      const isConnected = request.raw.socket.writable
      if (isConnected && isOverdue) service.reject(new HttpResponder(service, reply), waitedTooLong)
      else if (isConnected || isRelease) done()
    })
  }
  app.addHook('onRequest', (request, reply, done) => {
    // Fastify builds `routeOptions` on every access, so only a request that has to wait pays for it.
    if (slice.mayStart(false) || request.routeOptions.config.isRelease === true) done()
    else wait(request, reply, done)
  })
  app.addHook('onRoute', (route) => {
    if (route.config?.isRelease !== true) return
    route.preHandler = (request, reply, done) => (slice.mayStart(false) ? done() : wait(request, reply, done))
  })
}
