// Makes HTTP requests wait for their share of the event loop (service/core/time-slice.ts), before their bodies are read.
import type { FastifyInstance } from 'fastify'
import { waitedTooLong } from '../../service/core/time-slice.ts'
import type { Service } from '../../service/service.ts'
import { HttpResponder } from '../response.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Whether the operation of the route is urgent. */
    readonly isUrgent?: boolean
  }
}

/** Must be called before any route is added. */
export function startInSlices(app: FastifyInstance, service: Service): void {
  const { slice, node } = service
  app.addHook('onRequest', (request, reply, done) => {
    if (slice.mayStart(false)) return done()
    // Fastify builds `routeOptions` on every access, so only a request that has to wait pays for it.
    slice.wait(request.routeOptions.config.isUrgent === true, (isOverdue) => {
      if (!request.raw.socket.writable) return
      if (isOverdue) service.reject(new HttpResponder(node, reply), waitedTooLong)
      else done()
    })
  })
}
