// Bundles the code, dependencies and types of `holdfast-client`. Identifiers are not minified, and lines kept short for readable
// stack traces.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { build } from 'esbuild'
import { asCommonJs, copyDeclarations, renewalWorker } from './commonjs.mjs'
import { licensesOf } from './licenses.mjs'
import { writeWorkerText } from './worker-text.mjs'

const source = 'build/src'
const libraries = ['client', 'guard']
const bundling = {
  bundle: true,
  platform: 'node',
  target: 'node20',
  minifyWhitespace: true,
  minifySyntax: true,
  lineLimit: 120,
  logLevel: 'warning',
}

export async function bundleClient(directory) {
  await writeWorkerText(join(source, 'client'))
  const inputs = [...(await bundleShared(join(directory, 'cjs'))), ...(await bundleModules(join(directory, 'src')))]
  await bundleCommonJs(join(directory, 'cjs'))
  copyTypes(directory)
  write(join(directory, 'LICENSES.txt'), licensesOf(inputs))
}

/**
 * Bundles croner and the renewal worker's source into one CommonJS file that both module formats load, and returns its
 * input files. The rest of the client cannot be shared like this: it would `require` Node.js built-ins, which fails in
 * applications that are bundled as ES modules.
 */
async function bundleShared(outdir) {
  const contents = `export { Cron, CronPattern } from 'croner'\nexport * from './client/renewal/worker-text.js'`
  const { metafile } = await build({
    ...bundling,
    stdin: { contents, resolveDir: source },
    outfile: join(outdir, 'shared.js'),
    format: 'cjs',
    metafile: true,
  })
  return Object.keys(metafile.inputs)
}

/** Returns an esbuild plugin that loads the output of `bundleShared` from `path`. */
function useShared(path) {
  const filter = /^croner$|\/worker-text\.js$/
  return { name: 'useShared', setup: (bundler) => bundler.onResolve({ filter }, () => ({ path, external: true })) }
}

/**
 * Bundles the ES modules and returns their input files. The code locates the watchdog, the renewal worker and
 * package.json relative to its own file, so all chunks go into one directory at the depth of the compiled modules,
 * and the entry points only re-export them.
 */
async function bundleModules(outdir) {
  const entries = {
    ...Object.fromEntries(libraries.map((name) => [name, `${name}/index.js`])),
    cli: 'cli/main.js',
    watchdog: 'cli/supervise/watchdog.js',
    'renewal-worker': renewalWorker,
  }
  const { metafile } = await build({
    ...bundling,
    entryPoints: Object.entries(entries).map(([out, file]) => ({ in: join(source, file), out })),
    outdir: join(outdir, 'chunks'),
    format: 'esm',
    splitting: true,
    metafile: true,
    plugins: [
      useShared('../../cjs/shared.js'),
      ...[leaveOutServer, importBuiltins].map((setup) => ({ name: setup.name, setup })),
    ],
  })
  for (const name of libraries) write(join(outdir, entries[name]), `export * from '../chunks/${name}.js'\n`)
  write(join(outdir, entries.cli), `#!/usr/bin/env node\nimport '../chunks/cli.js'\n`)
  return Object.keys(metafile.inputs)
}

/**
 * An esbuild plugin that excludes the server. CLI commands load it with `import()`, and say what to install if it is
 * missing.
 */
function leaveOutServer(bundler) {
  bundler.onResolve({ filter: /^\./ }, ({ kind, path }) =>
    kind === 'dynamic-import' && !path.startsWith('./commands/')
      ? { path: './server-not-installed.js', external: true }
      : undefined,
  )
}

/**
 * An esbuild plugin that turns Commander's `require` of Node.js built-ins into imports, because ESM has no `require`.
 */
function importBuiltins(bundler) {
  const filter = /^node:/
  bundler.onResolve({ filter }, ({ kind, path }) =>
    kind === 'require-call' ? { path, namespace: 'builtin' } : undefined,
  )
  bundler.onLoad({ filter, namespace: 'builtin' }, ({ path }) => ({
    contents: `import builtin from '${path}'; module.exports = builtin`,
  }))
}

/**
 * CommonJS cannot be split into chunks, so one file has both libraries. The renewal worker starts from embedded source.
 */
async function bundleCommonJs(outdir) {
  const contents = libraries.map((name) => `export * as ${name} from './${name}/index.js'`).join('\n')
  await build({
    ...bundling,
    ...asCommonJs,
    stdin: { contents, resolveDir: source },
    outfile: join(outdir, 'libraries.js'),
    plugins: [useShared('./shared.js')],
  })
  for (const name of libraries)
    write(
      join(outdir, name, 'index.js'),
      `Object.defineProperty(exports, '__esModule', { value: true })\nObject.assign(exports, require('../libraries.js').${name})\n`,
    )
  write(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
}

/** Ships one set of type declarations, as CommonJS, because ES modules can import CommonJS but not vice versa. */
function copyTypes(directory) {
  copyDeclarations(libraries, join(directory, 'cjs'))
  for (const name of libraries)
    write(join(directory, 'src', name, 'index.d.ts'), `export * from '../../cjs/${name}/index.js'\n`)
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
