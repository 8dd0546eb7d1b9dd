// Bundles the node and the CLI, so that they start quickly. Node.js 20 takes over a millisecond for each ES module, and
// an `import` of a built-in module also loads all of its lazy parts. The bundles are therefore CommonJS. They are at the
// depth of the compiled modules, so the relative path of package.json holds. The inputs are the sources, because the
// compiler repeats its support code for `using` in every module.
//
// Packages that a node needs only a few files of are bundled or copied here too, so that users do not install them.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { asCommonJs } from './commonjs.mjs'
import { licensesOf } from './licenses.mjs'

export const cliDirectory = 'build/bundled/cli'

/** Options of esbuild. Identifiers are not minified, and lines are kept short, for readable stack traces. */
export const bundling = {
  bundle: true,
  platform: 'node',
  target: 'node20',
  minifyWhitespace: true,
  minifySyntax: true,
  lineLimit: 120,
  logLevel: 'warning',
}

export async function bundlePrograms() {
  await Promise.all([bundleNode(), bundleCli(), bundleConsolePackages()])
  copySwaggerUi()
  copyLua()
}

/** Returns the input files. */
export function bundleCli() {
  // The code finds the watchdog and the renewal worker by these names, beside its own file.
  const entryPoints = {
    start: 'src/cli/start.ts',
    client: 'src/client/internal.ts',
    watchdog: 'src/cli/supervise/watchdog.ts',
    'renewal-worker': 'src/client/renewal/renewal-worker.ts',
  }
  return bundleProgram(cliDirectory, { entryPoints }, loadOnDemand)
}

function bundleNode() {
  const options = { entryPoints: ['src/start.ts'], sourcemap: true, sourcesContent: false }
  return bundleProgram('build/bundled/node', options, leaveOutPackages)
}

/** The console runs in a browser, so this bundle is an ES module. */
function bundleConsolePackages() {
  const forBrowsers = { platform: 'browser', target: 'es2022', format: 'esm', minifyIdentifiers: true }
  return bundle('build/bundled/console', { entryPoints: ['src/console/preact.js'], ...forBrowsers })
}

/** The page uses only some of these files. The others keep the URLs that earlier releases served. */
function copySwaggerUi() {
  const scripts = ['swagger-ui-bundle.js', 'swagger-ui-standalone-preset.js']
  const files = [
    ...scripts.flatMap((name) => [name, `${name}.LICENSE.txt`]),
    ...['swagger-ui.css', 'index.css', 'swagger-ui.js', 'oauth2-redirect.html', 'oauth2-redirect.js'],
    ...['favicon-16x16.png', 'favicon-32x32.png'],
  ]
  copy('build/bundled/swagger-ui', { from: 'swagger-ui-dist', files })
}

function copyLua() {
  // The package's license omits the authors of Lua itself.
  const notice = '\nThe module contains Lua 5.1, Copyright (C) 1994-2012 Lua.org, PUC-Rio, under the same terms.\n'
  copy('build/bundled/lua', { from: 'wasmoon-lua5.1', files: ['dist/liblua5.1.wasm'], notice })
}

/** Copies files of the package `from` unchanged, with its license. */
function copy(outdir, { from, files, notice = '' }) {
  const inputs = files.map((file) => `node_modules/${from}/${file}`)
  mkdirSync(outdir, { recursive: true })
  for (const input of inputs) update(join(outdir, basename(input)), readFileSync(input))
  update(join(outdir, 'LICENSES.txt'), licensesOf(inputs) + notice)
}

async function bundleProgram(outdir, options, plugin) {
  const inputs = await bundle(outdir, { ...asCommonJs, ...options, plugins: [{ name: plugin.name, setup: plugin }] })
  update(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
  return inputs
}

async function bundle(outdir, options) {
  const { build } = await import('esbuild')
  const { outputFiles, metafile } = await build({
    ...bundling,
    ...options,
    outdir,
    write: false,
    metafile: true,
  })
  mkdirSync(outdir, { recursive: true })
  for (const { path, text } of outputFiles) update(path, text)
  const inputs = Object.keys(metafile.inputs)
  update(join(outdir, 'LICENSES.txt'), licensesOf(inputs))
  return inputs
}

/**
 * An esbuild plugin that keeps the client and the server out of the CLI's start.js, because not every command needs
 * them. A command says what to install if the server is missing.
 */
function loadOnDemand(bundler) {
  bundler.onResolve({ filter: /^\.\.\/.*\/client\/internal\.ts$/ }, () => ({ path: './client.js', external: true }))
  bundler.onResolve({ filter: /^\.\.\/\.\.\// }, ({ kind, path }) =>
    kind === 'dynamic-import'
      ? { path: path.replace(/^\.\.\/\.\.\/(.*)\.ts$/, '../../src/$1.js'), external: true }
      : undefined,
  )
}

/**
 * An esbuild plugin that leaves the node's dependencies to npm, where users can audit and override them. The exception
 * is msgpackr, because `require` would load it with the native extractor that src/codec/msgpack.ts avoids.
 */
function leaveOutPackages(bundler) {
  bundler.onResolve({ filter: /^[^.]/ }, ({ kind, path }) =>
    kind === 'entry-point' || path === 'msgpackr/pack' ? undefined : { path, external: true },
  )
}

/** Leaves an unchanged file alone, because another process may be loading it. */
function update(path, content) {
  if (!existsSync(path) || !readFileSync(path).equals(Buffer.from(content))) writeFileSync(path, content)
}
