// The console: a page for people, with the files that it loads. They are served as they lie in src/console. The page
// names its files and the API relative to itself, so it also works below a path of a proxy.
//
// Before there was a console, programs got 404 from `/`, and some proxies ask there whether anybody listens. So only
// those who ask for HTML get the page, as browsers do.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { extname } from 'node:path'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { App } from '../../service/backend.ts'

interface File {
  readonly name: string
  readonly type: string
  readonly content: Buffer
  readonly tag: string
}

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

/** The page runs its own scripts only, talks to this node only, and makes no text into markup, whatever the text is. */
const policy = [
  "default-src 'none'",
  ...["script-src 'self'", "style-src 'self'", "img-src 'self'", "connect-src 'self'"],
  ...["base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"],
  ...["require-trusted-types-for 'script'", "trusted-types 'none'"],
].join('; ')

/** Read once, so that a node goes on with the files of its own program while another is being installed. */
let files: readonly File[] | null = null

export function addConsoleRoutes(app: App): void {
  files ??= readFiles()
  for (const file of files) {
    const isPage = file.name === 'index.html'
    const options = { schema: { hide: true }, config: { needs: 'nothing' } } as const
    app.get(isPage ? '/' : `/console/${file.name}`, options, (request, reply) => {
      if (isPage) reply.header('vary', 'accept')
      if (isPage && request.headers.accept?.includes('text/html') !== true) return reply.callNotFound()
      return send(file, request, reply)
    })
  }
}

function send({ type, content, tag }: File, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  reply.headers({
    'content-security-policy': policy,
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
    // Kept by the browser, which asks each time whether it is still the same.
    'cache-control': 'no-cache',
    etag: tag,
  })
  if (request.headers['if-none-match'] === tag) return reply.code(304).send()
  return reply.type(type).send(content)
}

function readFiles(): readonly File[] {
  // Tests also run this from its source.
  const folder = new URL(
    import.meta.url.endsWith('.ts') ? '../../console/' : '../../../../src/console/',
    import.meta.url,
  )
  return readdirSync(folder).flatMap((name) => {
    const type = types[extname(name)]
    if (type === undefined) return []
    const content = readFileSync(new URL(name, folder))
    return [{ name, type, content, tag: `"${createHash('sha256').update(content).digest('base64url').slice(0, 16)}"` }]
  })
}
