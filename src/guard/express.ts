// The fencing guard as Express middleware. It needs only node:http and `next`, so it also works with Connect, Polka or
// a plain server. Install it after authentication: otherwise an unauthorized caller could raise the highest token and
// lock out the holder.
import { checkFencing, checkRequest, problemType } from './http-fencing.ts'
import type { FencingOptions, RequestWithHeaders } from './http-fencing.ts'

/** The subset of `ServerResponse` that the middleware uses. */
export interface ResponseLike {
  statusCode: number
  setHeader(name: string, value: string): unknown
  end(body: string): unknown
}

export type Middleware<Request> = (request: Request, response: ResponseLike, next: (error?: unknown) => void) => void

/**
 * Returns middleware that admits a request only if its `Fencing-Token` is at least the highest seen for its resource.
 * Other requests get an RFC 9457 problem response and do not reach later handlers. See `fastifyFencing`. Put it after
 * authentication and after the body parser, or a former holder can pass the check and send its body later.
 */
export function expressFencing<Request extends RequestWithHeaders>(
  options: FencingOptions<Request>,
): Middleware<Request> {
  checkFencing(options)
  return (request, response, next) => {
    // `next` is called outside the promise, so that an error thrown by a later handler goes to the framework, not to
    // the guard.
    void checkRequest(request, options).then(
      (admission) =>
        setImmediate(() => {
          if (admission.kind !== 'refused') return next()
          response.statusCode = admission.problem.status
          response.setHeader('Content-Type', problemType)
          response.end(JSON.stringify(admission.problem))
        }),
      (error: unknown) => setImmediate(next, error),
    )
  }
}
