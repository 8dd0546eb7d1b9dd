// Serves the files of the web console from src/console, and the bundle of its packages. The page refers to its files and
// to the API by relative URLs, so it also works under a path prefix of a proxy.
//
// Some proxies use `/` as a health check, which a page that is always there would pass even on a node that is not ready.
// So only requests that accept HTML get the page, and all others a 404.
import { readdirSync, readFileSync } from 'node:fs'
import type { FastifyInstance } from 'fastify'
import { packageFile } from '../base/package-files.ts'
import { hasStaticType, sendFile, staticFile } from './static-files.ts'
import type { StaticFile } from './static-files.ts'

/** The page may run only its own scripts and connect only to this node, and cannot turn strings into markup. */
const policy = [
  "default-src 'none'",
  ...["script-src 'self'", "style-src 'self'", "img-src 'self'", "connect-src 'self'"],
  ...["base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"],
  ...["require-trusted-types-for 'script'", "trusted-types 'none'"],
].join('; ')

/** Read once, so that a node keeps serving the files of its own release while another release is installed. */
let files: ReadonlyMap<string, StaticFile> | null = null

export function addConsoleRoutes(app: FastifyInstance): void {
  files ??= readFiles()
  for (const [name, file] of files) {
    const isPage = name === 'index.html'
    app.get(isPage ? '/' : `/console/${name}`, (request, reply) => {
      if (isPage) reply.header('vary', 'accept')
      if (isPage && request.headers.accept?.includes('text/html') !== true) return reply.callNotFound()
      return sendFile(reply, file, policy)
    })
  }
}

function readFiles(): ReadonlyMap<string, StaticFile> {
  const sources = packageFile('src/console/')
  const bundled = packageFile('build/bundled/console/')
  const read = (name: string): Buffer => readFileSync(new URL(name, name === 'preact.js' ? bundled : sources))
  const names = readdirSync(sources).filter(hasStaticType)
  return new Map(names.map((name) => [name, staticFile(name, read(name))]))
}
