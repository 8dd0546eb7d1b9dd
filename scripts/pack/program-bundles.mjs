// Bundles the node, the CLI and the libraries, so that they start quickly. Node.js resolves and reads each ES
// module separately, and an `import` of a built-in module also loads all of its lazy parts. The programs are therefore CommonJS. All
// bundles are at the depth of the compiled modules, so the relative path of package.json holds.
//
// Packages that a node needs only a few files of are bundled or copied here too, so that users do not install them.
import { execFileSync } from 'node:child_process'
import { chmodSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import { isWritable } from '../writable.mjs'
import { asCommonJs, libraries } from './commonjs.mjs'
import { licensesOf } from './licenses.mjs'
import { update } from './update.mjs'
import { bundleRenewalThread } from './worker-text.mjs'

export const cliDirectory = 'build/bundled/cli'
const librariesDirectory = 'build/bundled/lib'

/** The CLI's bundles that src/cli/code-cache.ts loads. The last two hold state from before start.js is loaded. */
const cachedBundles = {
  start: 'src/cli/start.ts',
  client: 'src/client/internal.ts',
  guard: 'src/guard/internal.ts',
  'file-transfer': 'src/cli/commands/file-transfer.ts',
  'watchdog-process': 'src/cli/supervise/watchdog-process.ts',
  inheritance: 'src/cli/supervise/inheritance.ts',
}

/** Options of esbuild. Identifiers are not minified, and lines are kept short, for readable stack traces. */
export const bundling = {
  bundle: true,
  platform: 'node',
  target: 'node26',
  minifyWhitespace: true,
  minifySyntax: true,
  lineLimit: 120,
  logLevel: 'warning',
}

export async function bundlePrograms() {
  const bundlers = [bundleNode, bundleCronWorker, bundleCli, bundleLocalCluster, bundleLibraries, bundleConsolePackages]
  await Promise.all(bundlers.map((bundler) => bundler()))
  // The caches only save time, and a read-only build may have those of another Node.js or another path.
  if (isWritable(cliDirectory)) writeCodeCaches('.')
  copySwaggerUi()
  copyLua()
}

/** Returns the input files. */
export async function bundleCli() {
  const entryPoints = {
    ...cachedBundles,
    main: 'src/cli/main.ts',
    'code-cache': 'src/cli/code-cache.ts',
    watchdog: 'src/cli/supervise/watchdog.ts',
  }
  // A cached bundle cannot use `import()`, so its loader passes it a replacement.
  const rewrite = (text) => text.replaceAll(/\bimport\((?=\s*")/g, 'importModule(')
  const inputs = await bundleProgram(cliDirectory, { entryPoints, rewrite }, loadOnDemand)
  // npm makes only the installed command executable, and only once. Scripts also start the compiled one.
  for (const directory of [cliDirectory, 'build/src/cli']) makeExecutable(join(directory, 'main.js'))
  return inputs
}

/** @param {string} file Left alone if it is executable, because it may be read-only or belong to another user. */
function makeExecutable(file) {
  if ((statSync(file).mode & 0o100) === 0) chmodSync(file, 0o755)
}

/** Writes the CLI's code caches in the package at `root`, for the Node.js binary `node`. */
export function writeCodeCaches(root, node = process.execPath) {
  const script = `for (const name of process.argv.slice(1)) require('./code-cache.js').updateCache(path.resolve(name))`
  const names = Object.keys(cachedBundles).map((name) => `${name}.js`)
  // Node.js passes NODE_V8_COVERAGE on unless it is empty.
  const env = { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: '' }
  execFileSync(node, ['-e', script, ...names], { cwd: join(root, cliDirectory), env })
}

/**
 * The libraries are ES modules that share chunks, so that each class exists once. They embed the renewal worker, because
 * an application's bundler may omit its file.
 */
async function bundleLibraries() {
  const contents = await bundleRenewalThread()
  const embedWorker = (bundler) => bundler.onLoad({ filter: /renewal.worker-text\.ts$/ }, () => ({ contents }))
  const { outputs } = await bundle(librariesDirectory, {
    entryPoints: Object.fromEntries(libraries.map((name) => [name, `src/${name}/index.ts`])),
    format: 'esm',
    splitting: true,
    outExtension: { '.js': '.mjs' },
    packages: 'external',
    sourcemap: true,
    sourcesContent: false,
    plugins: [{ name: embedWorker.name, setup: embedWorker }],
    rewrite: restoreClassNames,
  })
  // The name of a chunk changes with its content.
  for (const name of readdirSync(librariesDirectory))
    if (name.startsWith('chunk-') && !outputs.includes(name)) rmSync(join(librariesDirectory, name))
}

/**
 * esbuild turns a class that refers to itself into `Name = class _Name`, which users would see in logs and snapshots. Its
 * option `keepNames` would add a call for every closure. A space replaces the underscore, so the source map stays valid.
 */
export function restoreClassNames(text) {
  const renamed = new Set(Array.from(text.matchAll(/\b(\w+)=\s*class\s+_\1\b/g), ([, name]) => name))
  return text.replaceAll(/\b_(\w+)/g, (word, name) => (renamed.has(name) ? ` ${name}` : word))
}

function bundleNode() {
  const entryPoints = {
    start: 'src/start.ts',
    'compile-cache': 'src/server/compile-cache.ts',
    'preload-worker': 'src/storage/preload-worker.ts',
  }
  const options = { entryPoints, sourcemap: true, sourcesContent: false }
  return bundleProgram('build/bundled/node', options, leaveOutPackages)
}

/** The program behind `cluster.sh`. */
export function bundleLocalCluster() {
  return bundleProgram('build/bundled/local', { entryPoints: ['src/local/script/main.ts'] }, leaveOutPackages)
}

/** A node starts this thread from text that it has read earlier, so the bundle includes its packages. */
function bundleCronWorker() {
  const options = { entryPoints: ['src/service/workers/cron-worker.ts'], format: 'iife' }
  return bundle('build/bundled/node', { ...options, licenseFile: 'cron-worker.LICENSES.txt' })
}

/** The console runs in a browser, so this bundle is an ES module. */
function bundleConsolePackages() {
  const forBrowsers = { platform: 'browser', target: 'es2022', format: 'esm', minifyIdentifiers: true }
  return bundle('build/bundled/console', { entryPoints: ['src/console/preact.js'], ...forBrowsers })
}

function copySwaggerUi() {
  const scripts = ['swagger-ui-bundle.js', 'swagger-ui-standalone-preset.js']
  const files = [...scripts.flatMap((name) => [name, `${name}.LICENSE.txt`]), 'swagger-ui.css', 'index.css']
  const outdir = 'build/bundled/swagger-ui'
  copy(outdir, { from: 'swagger-ui-dist', files })
  // A node keeps the compressed files in memory.
  for (const name of [...files, 'LICENSES.txt']) compress(join(outdir, name))
}

/** Writes `file.gz`, unless it has the file's content. Its time would not show that a killed build has truncated it. */
function compress(file) {
  const content = readFileSync(file)
  if (decompress(`${file}.gz`)?.equals(content) !== true) writeFileSync(`${file}.gz`, gzipSync(content))
}

/** @param {string} file Returns null if it is missing or damaged. */
function decompress(file) {
  try {
    return gunzipSync(readFileSync(file))
  } catch {
    return null
  }
}

function copyLua() {
  // The package's license omits the authors of Lua itself.
  const notice = '\nThe module contains Lua 5.1, Copyright (C) 1994-2012 Lua.org, PUC-Rio, under the same terms.\n'
  copy('build/bundled/lua', { from: 'wasmoon-lua5.1', files: ['dist/liblua5.1.wasm'], notice })
}

/** Copies files of the package `from` unchanged, with its license. */
function copy(outdir, { from, files, notice = '' }) {
  const inputs = files.map((file) => `node_modules/${from}/${file}`)
  for (const input of inputs) update(join(outdir, basename(input)), readFileSync(input))
  update(join(outdir, 'LICENSES.txt'), licensesOf(inputs) + notice)
}

async function bundleProgram(outdir, options, plugin) {
  const { inputs } = await bundle(outdir, {
    ...asCommonJs,
    ...options,
    // The main module of this package hides its imports from bundlers. Only bundlers can load its ES modules.
    alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
    plugins: [{ name: plugin.name, setup: plugin }],
  })
  update(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
  return inputs
}

/** Returns the paths of the inputs and the names of the outputs. */
async function bundle(outdir, { rewrite = (text) => text, licenseFile = 'LICENSES.txt', ...options }) {
  const { build } = await import('esbuild')
  const { outputFiles, metafile } = await build({
    ...bundling,
    ...options,
    outdir,
    write: false,
    metafile: true,
  })
  for (const { path, text } of outputFiles) update(path, rewrite(text))
  const inputs = Object.keys(metafile.inputs)
  const licenses = licensesOf(inputs)
  if (licenses !== '') update(join(outdir, licenseFile), licenses)
  return { inputs, outputs: outputFiles.map(({ path }) => basename(path)) }
}

/**
 * An esbuild plugin that keeps the client and the server out of the CLI's start.js, because not every command needs
 * them. A command says what to install if the server is missing. It also leaves out the other `cachedBundles`.
 */
function loadOnDemand(bundler) {
  bundler.onResolve({ filter: /^\.\.\/.*\/client\/internal\.ts$/ }, () => ({ path: './client.js', external: true }))
  bundler.onResolve({ filter: /^\.\.\/.*\/guard\/internal\.ts$/ }, () => ({ path: './guard.js', external: true }))
  bundler.onResolve({ filter: /^\..*\/(file-transfer|watchdog-process|inheritance)\.ts$/ }, ({ kind, path }) =>
    kind === 'entry-point' ? undefined : { path: `./${basename(path, '.ts')}.js`, external: true },
  )
  bundler.onResolve({ filter: /^\.\.\/\.\.\// }, ({ kind, path }) =>
    kind === 'dynamic-import'
      ? { path: path.replace(/^\.\.\/\.\.\/(.*)\.ts$/, '../../src/$1.js'), external: true }
      : undefined,
  )
}

/**
 * An esbuild plugin that leaves the node's dependencies to npm, where users can audit and override them. There are
 * exceptions. `require` would load msgpackr with the native extractor that src/codec/msgpack.ts avoids. The Swagger
 * plugin is too slow to load at startup, and an installation may have replaced its files by the time that it is needed.
 * The last two are small, and would add 6 ms to every start as packages.
 */
function leaveOutPackages(bundler) {
  const bundled = ['msgpackr/pack', '@fastify/swagger', 'jsonc-parser', 'fastest-levenshtein']
  // `debug` uses this package if it is installed, which it is only with the development packages.
  bundler.onResolve({ filter: /^supports-color$/ }, () => ({ external: true }))
  bundler.onResolve({ filter: /^[^.]/ }, ({ kind, path, importer }) => {
    const isFromSource = kind !== 'entry-point' && importer.endsWith('.ts')
    return isFromSource && !bundled.includes(path) ? { path, external: true } : undefined
  })
}
