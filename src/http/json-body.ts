// Request bodies: JSON objects in UTF-8, or nothing if every field is optional.
import { isUtf8 } from 'node:buffer'
import type { FastifyReply, FastifyRequest, HookHandlerDoneFunction } from 'fastify'
import type { App } from '../service/backend.ts'
import { InvalidRequest } from './problem.ts'

/** Accepts JSON bodies only. Any other is answered with 415. */
export function readJsonBodies(app: App): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, (_request, body, done) => {
    try {
      done(null, parse(Buffer.isBuffer(body) ? body : Buffer.from(body)))
    } catch (error) {
      done(error instanceof InvalidRequest ? error : new InvalidRequest('body', 'is not valid JSON'))
    }
  })
}

function parse(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined
  // Decoding would replace invalid UTF-8, and could make two different requests equal.
  if (!isUtf8(bytes)) throw new InvalidRequest('body', 'is not valid UTF-8')
  // PowerShell begins a text with a byte order mark.
  const body: unknown = JSON.parse(bytes.toString().replace(/^\ufeff/, ''))
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new InvalidRequest('body', 'is not a JSON object')
  return body
}

/** For routes with only optional fields: a missing body counts as an empty one. */
export function bodyMayBeAbsent(request: FastifyRequest, _reply: FastifyReply, done: HookHandlerDoneFunction): void {
  request.body ??= {}
  done()
}

/** For routes without fields: no body, or an empty object. */
export function noBody({ body }: FastifyRequest, _reply: FastifyReply, done: HookHandlerDoneFunction): void {
  done(fieldWithoutMeaning(body) ?? undefined)
}

/** The error for a body where none is taken; null if there is none, or an empty one. */
export function fieldWithoutMeaning(body: unknown): InvalidRequest | null {
  const [unknown] = Object.keys(body ?? {})
  return unknown === undefined ? null : new InvalidRequest(unknown, 'is unknown: this call takes no body')
}
