// Error responses for requests that never reach the service: unknown paths and methods, unparsable bodies, and bytes that
// are not HTTP. Bugs in the server end here, too.
import { randomUUID } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { errorRows } from '../api/errors.ts'
import { problemBody } from '../api/problem.ts'
import type { ProblemDetails } from '../api/problem.ts'
import { ProblemError } from '../service/core/rejections.ts'
import type { Service } from '../service/service.ts'
import { pendingResponse } from './connections/pipelining.ts'
import { HttpResponder, problemType, sendProblem, writeCommonHeaders } from './response.ts'

/** Must be called before any route is added. */
export function addErrorHandlers(app: FastifyInstance, service: Service): void {
  app.setErrorHandler((error, request, reply) => sendError(service, error, request, reply))
  app.setNotFoundHandler(({ url }, reply) => sendProblem(reply, { code: 'not_found', detail: whyNotFound(url) }))
}

const howToAcquire = 'to acquire a lock, use POST /v1/locks/{lock}/acquire'
const howToRenew = 'to renew a lock, use POST /v1/locks/{lock}/renew with its token'
const howToRelease = 'to release a lock, use POST /v1/locks/{lock}/release with its token'

/** The first match applies. Lock names like `orders/17` are common, and their slash must be encoded in a path. */
const pathHints: readonly (readonly [path: RegExp, hint: string])[] = [
  [/^\/v1\/locks\/[^/]+\/(try-?)?lock(\?|$)/i, howToAcquire],
  [/^\/v1\/locks\/[^/]+\/(extend|refresh|keep-?alive|heartbeat)(\?|$)/i, howToRenew],
  [/^\/v1\/locks\/[^/]+\/(unlock|delete|free)(\?|$)/i, howToRelease],
  [/^\/v1\/locks\/./, 'encode a slash in a lock name as %2F'],
]

/** For methods on the path of a lock itself. */
const methodHints: Readonly<Record<string, string>> = {
  POST: `${howToAcquire}; ${howToRelease}`,
  PUT: howToAcquire,
  PATCH: howToRenew,
  DELETE: howToRelease,
}

function hintForLockPath({ method, url }: FastifyRequest): string | undefined {
  // In `/v1/locks/build#7/acquire`, the path ends in the middle of the name.
  const isCutOff = /^[^?#]*[?#][^/=]*\//.test(url)
  return isCutOff ? 'percent-encode the lock name: "?" as %3F, and "#" as %23' : methodHints[method]
}

function whyNotFound(url: string): string {
  return `this path does not exist; ${pathHints.find(([path]) => path.test(url))?.[1] ?? '/docs lists all paths'}`
}

/** Rejects the methods that a path does not support. Must be called after all routes were added. */
export function rejectOtherMethods(
  app: FastifyInstance,
  routes: readonly { readonly url: string; readonly method: string | string[] }[],
): void {
  const { supportedMethods } = app
  // Node.js parses 25 further methods, such as PROPFIND. They share the routes of TRACE, which no path supports either,
  // because routes of their own would add 8 % to the startup time of an empty node.
  app.server.prependListener('request', (request: IncomingMessage) => {
    if (!supportedMethods.includes(request.method ?? '')) request.method = 'TRACE'
  })
  const methodsOf = new Map<string, Set<string>>()
  for (const { url, method } of routes) {
    const methods = methodsOf.getOrInsert(url, new Set())
    for (const one of [method].flat()) methods.add(one)
  }
  for (const [url, methods] of methodsOf) {
    // A lock can be named `acquire` or `release`, and is then read at the path of that multi-lock operation.
    if (/^\/v1\/locks\/\w+$/.test(url)) for (const one of methodsOf.get('/v1/locks/:lock') ?? []) methods.add(one)
    const allow = [...methods].sort()
    const reject = (request: FastifyRequest, reply: FastifyReply): void => {
      const hint = url === '/v1/locks/:lock' ? hintForLockPath(request) : undefined
      const detail = `this path accepts only ${allow.join(', ')}${hint === undefined ? '' : `; ${hint}`}`
      sendProblem(reply, { code: 'method_not_allowed', detail, allow })
    }
    const others = supportedMethods.filter((method) => !methods.has(method))
    // The hook rejects the request before its body is read.
    app.route({ method: others, url, onRequest: reject, handler: reject })
  }
}

export function sendError(service: Service, error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  const problem =
    problemOf(error) ?? internalError(service, error, { method: request.method, path: request.routeOptions.url })
  service.reject(new HttpResponder(service, reply), problem)
}

/** The problem for an error that was thrown while a request was parsed, or null if the error is a bug. */
function problemOf(error: unknown): ProblemDetails | null {
  if (error instanceof ProblemError) return error.problem
  if (!(error instanceof Error) || !isFastifyError(error)) return null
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

/** Logs a bug, and returns a problem that refers to the log line. */
export function internalError(
  { log }: Service,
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

/** The error of Node.js's event `clientError`. If the parser failed, it has the last packet and the offset of the fault. */
interface ClientError {
  readonly code?: string
  readonly rawPacket?: unknown
  readonly bytesParsed?: number
}

/** For bytes that are not an HTTP request. There is no reply object, only the connection. */
export function rejectConnection(service: Service, error: ClientError, socket: Duplex): void {
  // The client has sent nothing, and would take an error for the response to its first request.
  if (socket instanceof Socket && socket.bytesRead === 0) return void socket.destroy()
  const owed = socket.writable ? owedResponse(socket) : null
  if (owed !== null) return rejectAfter(owed, socket, () => rejectConnection(service, error, socket))
  // Do not write into the middle of another response.
  if (error.code !== 'ECONNRESET' && socket.writable && socket.writableLength === 0) {
    socket.write(rawResponse(service, problemOfConnection(error)))
  }
  socket.end(() => socket.destroy())
}

/** The response to an earlier request that has arrived completely, if it has not been sent yet. */
function owedResponse(socket: Duplex): ServerResponse | null {
  const response = pendingResponse(socket)
  return response?.req.complete === true ? response : null
}

/** The responses after which their connection is rejected. Node.js reports the error again for each further packet. */
const lastResponses = new WeakSet<ServerResponse>()

/**
 * The client would take the error for the result of its earlier request, so it gets that response first. If its
 * `Content-Length` was too short, that response says that the body is invalid.
 */
function rejectAfter(response: ServerResponse, socket: Duplex, reject: () => void): void {
  // The client has gone in the middle of a request. Node.js leaves it to this handler to close the connection.
  if (socket.readableEnded) return void socket.destroy()
  if (lastResponses.has(response)) return
  lastResponses.add(response)
  response.once('close', reject)
}

function problemOfConnection(error: ClientError): ProblemDetails {
  const { code } = error
  if (code === 'HPE_HEADER_OVERFLOW') return { code: 'too_large', detail: 'the headers of the request are too large' }
  // Clients recognize this detail, and retry the request.
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return { code: 'invalid_request', detail: 'the request took too long to arrive' }
  if (hasUnencodedTarget(error)) {
    const detail = 'the path or query is not percent-encoded UTF-8; encode a space as %20, for example'
    return { code: 'invalid_request', detail }
  }
  return { code: 'invalid_request', detail: 'this is not HTTP/1.1' }
}

/** A space ends the target for the parser, which then reports the rest of the target as an invalid protocol or version. */
const requestLineErrors = ['HPE_INVALID_URL', 'HPE_INVALID_CONSTANT', 'HPE_INVALID_VERSION']

/** Whether the parser failed because the path or query has a space, a control character or a byte beyond ASCII. */
function hasUnencodedTarget({ code = '', rawPacket, bytesParsed = 0 }: ClientError): boolean {
  if (!requestLineErrors.includes(code) || !Buffer.isBuffer(rawPacket)) return false
  const packet = rawPacket.toString('latin1')
  // This byte is enough, even if the rest of its line is in another packet.
  if (code === 'HPE_INVALID_URL' && packet.charCodeAt(bytesParsed) > 0x7f) return true
  const lineStart = packet.slice(0, bytesParsed).lastIndexOf('\n') + 1
  const target = /^\S+ (.*) HTTP\/1\.[01]\r\n/.exec(packet.slice(lineStart))?.[1] ?? ''
  return /[^!-~]/.test(target)
}

function rawResponse(service: Service, problem: ProblemDetails): string {
  const body = JSON.stringify(problemBody(problem))
  const { status, title } = errorRows[problem.code]
  const common: string[] = []
  writeCommonHeaders(service.node, null, (name, value) => common.push(`${name}: ${value}`))
  const head = [
    `HTTP/1.1 ${status} ${title}`,
    `content-type: ${problemType}`,
    `content-length: ${Buffer.byteLength(body)}`,
    ...common,
    'connection: close',
  ]
  return `${head.join('\r\n')}\r\n\r\n${body}`
}
