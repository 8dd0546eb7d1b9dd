// Parses an HTTP request into the input of a call. A body is a JSON object in UTF-8, or is absent.
import { isUtf8 } from 'node:buffer'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { FastifyInstance } from 'fastify'
import { decodeUtf8 } from '../base/utf8.ts'
import type { Caller } from '../service/auth/authorizer.ts'
import { InvalidRequest } from '../service/core/rejections.ts'
import type { Input } from '../service/core/responder.ts'
import type { Service } from '../service/service.ts'
import { withoutInexactNumbers } from './exact-numbers.ts'

/** Accepts only JSON bodies. Any other content type gets status 415, unless the body is empty. */
export function readJsonBodies(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addHook('preParsing', ({ raw }, reply, _payload, done) => {
    if (raw.method === 'GET' || /^application\/json\s*(;|$)/i.test(raw.headers['content-type'] ?? '')) return done()
    // Node.js discards the rest of a rejected body only if nothing has begun to read it.
    reply.raw.once('finish', () => raw.resume())
    detectEmptyBody(raw, (isEmpty) => {
      // Ruby, PowerShell and wget label an empty body as a form.
      if (isEmpty) {
        delete raw.headers['content-type']
        delete raw.headers['transfer-encoding']
      }
      done()
    })
  })
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, ({ headers }, body, done) => {
    const bytes = Buffer.isBuffer(body) ? body : Buffer.from(body)
    try {
      done(null, parse(bytes))
    } catch (error) {
      if (isCompressed(bytes, headers))
        done(new InvalidRequest('body', 'is compressed; send it uncompressed, without Content-Encoding'))
      else done(error instanceof InvalidRequest ? error : new InvalidRequest('body', 'is not valid JSON'))
    }
  })
}

/** Waits for the first chunk if the body has no declared length, but does not consume it. */
function detectEmptyBody(request: IncomingMessage, done: (isEmpty: boolean) => void): void {
  const { 'content-length': length = '0', 'transfer-encoding': encoding } = request.headers
  if (encoding === undefined) done(length === '0')
  else if (request.complete) done(request.readableLength === 0)
  else request.once('readable', () => done(request.readableLength === 0))
}

function parse(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined
  const text = decodeUtf8(bytes)
  if (text === null) throw new InvalidRequest('body', 'is not valid UTF-8')
  const body: unknown = JSON.parse(text)
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new InvalidRequest('body', 'is not a JSON object')
  return 'metadata' in body ? JSON.parse(withoutInexactNumbers(text)) : body
}

const gzipSignature = Buffer.from([0x1f, 0x8b])

/** The header alone proves nothing: some clients omit it, and others send it with a body that they did not compress. */
function isCompressed(bytes: Buffer, headers: IncomingHttpHeaders): boolean {
  if (bytes.subarray(0, gzipSignature.length).equals(gzipSignature)) return true
  if (!/\b(gzip|deflate|br|zstd|compress)\b/i.test(headers['content-encoding'] ?? '')) return false
  const isText = isUtf8(bytes) && !/[^\P{Cc}\t\r\n]/u.test(bytes.toString())
  return !isText
}

type Parts = Pick<Input, 'params' | 'query' | 'body' | 'cluster'>

/**
 * On a multiplexed connection, the headers are those of the request that opened it, and a call can name its own
 * cluster. Throws InvalidRequest.
 */
export function inputOf(parts: Parts, url: string, headers: IncomingHttpHeaders): Input {
  checkQueryEncoding(url)
  const { params, query, body, cluster = headers['holdfast-cluster']?.toString() } = parts
  const idempotencyKey = headers['idempotency-key']?.toString()
  const lastEventId = headers['last-event-id']?.toString()
  return { params, query, body, isFromLibrary: 'holdfast-api' in headers, cluster, idempotencyKey, lastEventId }
}

export function identify({ authorizer }: Service, request: IncomingMessage, done: (caller: Caller) => void): void {
  authorizer.identify(request.headers.authorization, request.socket.remoteAddress ?? null, done)
}

/**
 * Throws InvalidRequest if the query of `url` is not percent-encoded UTF-8. The parser would take invalid encodings
 * literally, and list names that begin with a percent sign.
 */
function checkQueryEncoding(url: string): void {
  const start = url.indexOf('?')
  if (start === -1 || !url.includes('%', start)) return
  if (!isPercentEncoded(url.slice(start))) throw new InvalidRequest('query', 'is not percent-encoded UTF-8')
}

/** Whether all percent signs in the text begin escapes that decode to UTF-8. */
export function isPercentEncoded(text: string): boolean {
  try {
    decodeURIComponent(text)
    return true
  } catch {
    return false
  }
}
