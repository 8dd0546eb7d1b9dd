// Answers for requests that reach no route: unknown paths and methods, requests that do not match their schema, bytes
// that are not HTTP, and our own bugs. All of them are problems with a code of errors.ts.
import { randomUUID } from 'node:crypto'
import { METHODS } from 'node:http'
import type { Duplex } from 'node:stream'
import type { FastifyError, FastifyReply, FastifyRequest, FastifySchemaValidationError } from 'fastify'
import { appliedIndex, writeStandingHeaders } from '../service/backend.ts'
import type { App, Backend } from '../service/backend.ts'
import { errorRows } from '../api/errors.ts'
import { formatRule } from './formats.ts'
import { pendingResponse } from './pipelining.ts'
import { problemBody, problemOfOwnError, problemType, sendProblem, shortened } from './problem.ts'
import type { ProblemDetails } from './problem.ts'

/** Answers every request without a route. To be called before any route is added. */
export function addErrorHandlers(app: App, backend: Backend): void {
  app.setErrorHandler((error, request, reply) => sendError(backend, error, request, reply))
  app.setNotFoundHandler(({ url }, reply) => sendProblem(reply, { code: 'not_found', detail: whyNothing(url) }))
  for (const method of METHODS) {
    // CONNECT is never routed: Node.js closes the connection.
    if (method !== 'CONNECT' && !app.supportedMethods.includes(method)) app.addHttpMethod(method)
  }
}

/** Lock names like `orders/17` are common, and their slash must be encoded in a path. */
function whyNothing(url: string): string {
  const hint = /^\/v1\/locks\/./.test(url) ? 'write a slash in the name of a lock as %2F' : '/docs lists all paths'
  return `there is nothing at this path; ${hint}`
}

/** Answers the methods that a path does not have. To be called after all routes were added. */
export function refuseOtherMethods(
  app: App,
  routes: readonly { readonly url: string; readonly method: string | string[] }[],
): void {
  const methodsOf = new Map<string, Set<string>>()
  for (const { url, method } of routes) {
    const methods = methodsOf.get(url) ?? new Set()
    for (const one of [method].flat()) methods.add(one)
    methodsOf.set(url, methods)
  }
  for (const [url, methods] of methodsOf) {
    // A lock may have the name of a call for several locks, and is read at the same path.
    if (/^\/v1\/locks\/\w+$/.test(url)) for (const one of methodsOf.get('/v1/locks/:lock') ?? []) methods.add(one)
    const allow = [...methods].sort()
    const refuse = (_request: FastifyRequest, reply: FastifyReply): void =>
      sendProblem(reply, {
        code: 'method_not_allowed',
        detail: `this path accepts only ${allow.join(', ')}`,
        allow,
      })
    const others = app.supportedMethods.filter((method) => !methods.has(method))
    // Refused before the body is read, which does not matter here.
    app.route({
      method: others,
      url,
      schema: { hide: true },
      config: { needs: 'nothing' },
      onRequest: refuse,
      handler: refuse,
    })
  }
}

export function sendError(backend: Backend, error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  const problem =
    problemOf(error) ?? internal(backend, error, { method: request.method, path: request.routeOptions.url })
  backend.metrics.meter('unread').count(problem.code)
  sendProblem(reply, problem)
}

/** The problem for an error of the framework, or for one thrown while a request was read; null if it is a bug. */
export function problemOf(error: unknown): ProblemDetails | null {
  const own = problemOfOwnError(error)
  if (own !== null) return own
  if (!(error instanceof Error) || !isFastifyError(error)) return null
  const [violation] = error.validation ?? []
  if (violation !== undefined) return violated(violation, error.validationContext ?? 'body')
  switch (error.code) {
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return {
        code: 'unsupported_media_type',
        detail: "the body must be JSON, sent with its type (`curl -H 'content-type: application/json'`)",
      }
    case 'FST_ERR_CTP_BODY_TOO_LARGE':
      return { code: 'too_large', detail: 'the body is larger than this path accepts' }
    case 'FST_ERR_BAD_URL':
      return { code: 'invalid_request', detail: 'the path is not percent-encoded UTF-8', field: 'path' }
    default:
      return (error.statusCode ?? 500) < 500 ? { code: 'invalid_request', detail: error.message } : null
  }
}

function isFastifyError(error: Error): error is FastifyError {
  return 'code' in error || 'statusCode' in error
}

/** The problem for a field that does not match its schema. `context`: the part of the request that the schema describes. */
export function violated(violation: FastifySchemaValidationError, context: string): ProblemDetails {
  const { instancePath, params } = violation
  const place = instancePath.slice(1).replaceAll('/', '.')
  const name = params['additionalProperty'] ?? params['missingProperty']
  const field = shortened([place, name].filter((part) => typeof part === 'string' && part !== '').join('.') || context)
  return { code: 'invalid_request', detail: `${field}: ${ruleOf(violation, context)}`, field }
}

/** The rule that was broken, where the validator's own message is not good enough. */
function ruleOf({ keyword, params, message = 'is not valid' }: FastifySchemaValidationError, context: string): string {
  if (keyword === 'additionalProperties')
    return context === 'querystring' ? 'is an unknown query parameter' : 'is an unknown field'
  if (keyword === 'required') return 'is missing'
  if (keyword === 'format') return formatRule(params['format'])
  const allowed: unknown = params['allowedValues']
  return keyword === 'enum' && Array.isArray(allowed) ? `must be one of ${allowed.join(', ')}` : message
}

/** Logs a bug, and says where its details are. */
export function internal(
  { log }: Backend,
  error: unknown,
  where: { readonly method: string; readonly path: string | undefined },
): ProblemDetails {
  const instance = `urn:uuid:${randomUUID()}`
  log.error({ err: error, instance, ...where }, 'a request failed: this is a bug')
  return {
    code: 'internal',
    detail: 'this is a bug in the server: the log of this node has the details under the same instance',
    instance,
  }
}

/** For bytes that are not an HTTP request. There is no reply object, only the connection. */
export function refuseConnection(backend: Backend, error: Error, socket: Duplex): void {
  const code = 'code' in error ? error.code : undefined
  // Do not write into the middle of another answer, or in its place.
  if (code !== 'ECONNRESET' && socket.writable && socket.writableLength === 0 && !owesAnswer(socket)) {
    socket.write(rawAnswer(backend, problemOfConnection(code)))
  }
  socket.end(() => socket.destroy())
}

/**
 * Whether an earlier request, which has arrived completely, is not answered yet. Node.js looks at it in the same way
 * when nobody listens for `clientError`.
 */
function owesAnswer(socket: Duplex): boolean {
  const answer = pendingResponse(socket)
  return answer !== null && answer.req.complete && !answer.writableEnded
}

function problemOfConnection(code: unknown): ProblemDetails {
  if (code === 'HPE_HEADER_OVERFLOW') return { code: 'too_large', detail: 'the headers of the request are too large' }
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return { code: 'invalid_request', detail: 'the request took too long to arrive' }
  return { code: 'invalid_request', detail: 'this is not HTTP/1.1' }
}

function rawAnswer(backend: Backend, problem: ProblemDetails): string {
  const body = JSON.stringify(problemBody(problem))
  const { status, title } = errorRows[problem.code]
  const standing: string[] = []
  writeStandingHeaders(backend, appliedIndex(backend), (name, value) => standing.push(`${name}: ${value}`))
  const head = [
    `HTTP/1.1 ${status} ${title}`,
    `content-type: ${problemType}`,
    `content-length: ${Buffer.byteLength(body)}`,
    ...standing,
    'connection: close',
  ]
  return `${head.join('\r\n')}\r\n\r\n${body}`
}
