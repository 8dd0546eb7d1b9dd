// The fencing guard as a Fastify plugin: `app.register(fastifyFencing({ resource, tokens }))`. It guards all routes in
// the same scope, whether registered before or after it. It runs in `preHandler`, after authentication and validation:
// otherwise an unauthorized caller could raise the highest token and lock out the holder.
import { checkFencing, checkRequest, problemType } from './http-fencing.ts'
import type { FencingOptions, RequestWithHeaders } from './http-fencing.ts'

/** The subset of Fastify that the plugin uses, declared here so that Fastify is not a dependency. */
export interface FastifyLike<Request> {
  addHook(name: 'preHandler', hook: (request: Request, reply: ReplyLike) => Promise<unknown>): unknown
}

export interface ReplyLike {
  code(status: number): unknown
  type(contentType: string): unknown
  send(body: unknown): unknown
}

export type FastifyPlugin<Request> = (app: FastifyLike<Request>) => Promise<void>

/**
 * Returns a plugin that admits a request only if its `Fencing-Token` is at least the highest seen for its resource.
 * Other requests get an RFC 9457 problem response: 412 (`token_stale`), 428 (no token) or 400 (malformed token).
 * Handlers get the token from `fencingOf(request)`. In TypeScript, declare the parameter of `resource` as a
 * `FastifyRequest` to use its fields.
 */
export function fastifyFencing<Request extends RequestWithHeaders>(
  options: FencingOptions<Request>,
): FastifyPlugin<Request> {
  checkFencing(options)
  const plugin: FastifyPlugin<Request> = async (app) => {
    app.addHook('preHandler', async (request, reply) => {
      const admission = await checkRequest(request, options)
      if (admission.kind !== 'refused') return undefined
      reply.code(admission.problem.status)
      reply.type(problemType)
      // Send the body as a string, so that the route's response schema cannot strip fields. Returning the reply skips
      // the handler.
      reply.send(JSON.stringify(admission.problem))
      return reply
    })
  }
  // These symbols make Fastify apply the plugin to the registering scope, and set its display name.
  return Object.assign(plugin, {
    [Symbol.for('skip-override')]: true,
    [Symbol.for('fastify.display-name')]: 'holdfast-fencing',
  })
}
