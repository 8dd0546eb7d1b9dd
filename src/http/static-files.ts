// Sends the files of the web console and of the API documentation page from memory.
import { createHash } from 'node:crypto'
import { extname } from 'node:path'
import type { FastifyReply } from 'fastify'
import { assert } from '../base/assert.ts'

export interface StaticFile {
  readonly type: string
  readonly content: Buffer | string
  readonly tag: string
}

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
}

export function hasStaticType(name: string): boolean {
  return extname(name) in types
}

/** The extension of `name` decides the content type. */
export function staticFile(name: string, content: Buffer | string): StaticFile {
  const type = types[extname(name)]
  assert(type !== undefined, `${name} has no known content type`)
  return { type, content, tag: `"${createHash('sha256').update(content).digest('base64url').slice(0, 16)}"` }
}

/** `policy` is the content security policy of the page that the file belongs to. */
export function sendFile(reply: FastifyReply, { type, content, tag }: StaticFile, policy: string): FastifyReply {
  reply.headers({
    'content-security-policy': policy,
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
    // The browser caches the file, but revalidates it on every use.
    'cache-control': 'no-cache',
    etag: tag,
  })
  if (reply.request.headers['if-none-match'] === tag) return reply.code(304).send()
  return reply.type(type).send(content)
}
