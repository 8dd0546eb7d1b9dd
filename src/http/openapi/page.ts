// Serves Swagger UI at /docs. The build copies its files from npm into build/bundled/swagger-ui. The page refers to them
// and to the OpenAPI document by relative URLs, so it also works under a path prefix of a proxy.
import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { FastifyInstance } from 'fastify'
import { packageFile } from '../../base/package-files.ts'
import { sendFile, staticFile } from '../static-files.ts'
import type { StaticFile } from '../static-files.ts'

/** The page shares its origin with the console, and so could read the stored key. It may run only its own scripts. */
const policy = [
  "default-src 'none'",
  ...["script-src 'self'", "style-src 'self' 'unsafe-inline'", "img-src 'self' data:", "connect-src 'self'"],
  ...["base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"],
].join('; ')

/** The paths of the page, each with the relative URL of the directory of its files. */
const pages = { '/docs': 'docs/static', '/docs/': 'static', '/docs/static/': '.' }

/** By default, Swagger UI would send the address of the document to a public validator. */
const initializer = `SwaggerUIBundle({
  url: new URL('../page.json', document.currentScript.src).href,
  dom_id: '#swagger-ui',
  deepLinking: true,
  presets: [SwaggerUIBundle.presets.apis, SwaggerUIStandalonePreset],
  layout: 'StandaloneLayout',
  validatorUrl: null,
})
`

/** Read at startup, so that a node keeps serving the files of its own release while another release is installed. */
let files: ReadonlyMap<string, () => StaticFile> | null = null

export function addPageRoutes(app: FastifyInstance): void {
  files ??= readFiles()
  for (const [path, base] of Object.entries(pages))
    app.get(path, (_request, reply) => sendFile(reply, staticFile('index.html', pageHtml(base)), policy))
  app.get('/docs/static/index.html', (_request, reply) => reply.redirect('../'))
  app.get<{ Params: { name: string } }>('/docs/static/:name', ({ params }, reply) => {
    const file = files?.get(params.name)?.()
    return file === undefined ? reply.callNotFound() : sendFile(reply, file, policy)
  })
}

/** The files stay compressed until their first request, because they take 2.7 MB and most nodes never serve them. */
function readFiles(): ReadonlyMap<string, () => StaticFile> {
  const found = new Map<string, () => StaticFile>()
  const add = (name: string, contentOf: () => Buffer | string): void => {
    let file: StaticFile | null = null
    found.set(name, () => (file ??= staticFile(name, contentOf())))
  }
  const directory = packageFile('build/bundled/swagger-ui/')
  for (const name of readdirSync(directory).filter((each) => each.endsWith('.gz'))) {
    const compressed = readFileSync(new URL(name, directory))
    add(basename(name, '.gz'), () => gunzipSync(compressed))
  }
  const logo = readFileSync(packageFile('src/console/icon.svg'))
  add('logo.svg', () => logo)
  add('swagger-initializer.js', () => initializer)
  return found
}

function pageHtml(base: string): string {
  return `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8" />
    <title>Holdfast API</title>
    <link rel="icon" href="${base}/logo.svg" />
    <link rel="stylesheet" href="${base}/swagger-ui.css" />
    <link rel="stylesheet" href="${base}/index.css" />
  </head>
  <body>
    <nav aria-label="Holdfast" style="padding: 8px 20px; font: 14px sans-serif">
      <a href="${base}/../../">Open the web console</a>
    </nav>
    <div id="swagger-ui"></div>
    <script src="${base}/swagger-ui-bundle.js"></script>
    <script src="${base}/swagger-ui-standalone-preset.js"></script>
    <script src="${base}/swagger-initializer.js"></script>
  </body>
</html>
`
}
