// The code and the types of `holdfast-client`, with the packages that it uses inside. Names are kept and lines are
// short, so that stack traces read well.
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
  keepNames: true,
  lineLimit: 120,
  logLevel: 'warning',
}

export async function bundleClient(folder) {
  await writeWorkerText(join(source, 'client'))
  const inputs = await bundleModules(join(folder, 'src'))
  await bundleCommonJs(join(folder, 'cjs'))
  copyTypes(folder)
  write(join(folder, 'LICENSES.txt'), licensesOf(inputs))
}

/**
 * Returns the files that they were made from. Code finds the watchdog, the renewing thread and package.json relative to
 * its own file. So all of it lies directly in `outdir`, however it is split into chunks, and entry points only lead there.
 */
async function bundleModules(outdir) {
  const entries = {
    ...Object.fromEntries(libraries.map((name) => [name, `${name}/index.js`])),
    cli: 'cli/main.js',
    watchdog: 'cli/watchdog.js',
    'renewal-worker': renewalWorker,
  }
  const { metafile } = await build({
    ...bundling,
    entryPoints: Object.entries(entries).map(([out, file]) => ({ in: join(source, file), out })),
    outdir,
    format: 'esm',
    splitting: true,
    metafile: true,
    plugins: [leaveOutServer, importBuiltins].map((setup) => ({ name: setup.name, setup })),
  })
  for (const name of libraries) write(join(outdir, entries[name]), `export * from '../${name}.js'\n`)
  write(join(outdir, entries.cli), `#!/usr/bin/env node\nimport '../cli.js'\n`)
  return Object.keys(metafile.inputs)
}

/** Commands load the server with `import()`, and say what to install if it is not found. */
function leaveOutServer(bundler) {
  bundler.onResolve({ filter: /^\./ }, ({ kind, path }) =>
    kind === 'dynamic-import' && path !== './program.js'
      ? { path: './server-not-installed.js', external: true }
      : undefined,
  )
}

/** Commander requires modules of Node.js, and an ES module has no `require`. */
function importBuiltins(bundler) {
  const filter = /^node:/
  bundler.onResolve({ filter }, ({ kind, path }) =>
    kind === 'require-call' ? { path, namespace: 'builtin' } : undefined,
  )
  bundler.onLoad({ filter, namespace: 'builtin' }, ({ path }) => ({
    contents: `import builtin from '${path}'; module.exports = builtin`,
  }))
}

/** CommonJS cannot be split into chunks, so one file has both libraries. The renewing thread starts from its text. */
async function bundleCommonJs(outdir) {
  const contents = libraries.map((name) => `export * as ${name} from './${name}/index.js'`).join('\n')
  await build({
    ...bundling,
    ...asCommonJs,
    stdin: { contents, resolveDir: source },
    outfile: join(outdir, 'libraries.js'),
  })
  for (const name of libraries)
    write(
      join(outdir, name, 'index.js'),
      `Object.defineProperty(exports, '__esModule', { value: true })\nObject.assign(exports, require('../libraries.js').${name})\n`,
    )
  write(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
}

/** One set, as CommonJS: ES modules can import that, but not the other way round. */
function copyTypes(folder) {
  copyDeclarations(libraries, join(folder, 'cjs'))
  for (const name of libraries)
    write(join(folder, 'src', name, 'index.d.ts'), `export * from '../../cjs/${name}/index.js'\n`)
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
