// Bundles the code, dependencies and types of `holdfast-client`.
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, transform } from 'esbuild'
import { bundleCli, bundling, cliDirectory, restoreClassNames } from './program-bundles.mjs'
import { asCommonJs, copyDeclarations } from './commonjs.mjs'
import { licensesOf } from './licenses.mjs'

const source = 'build/src'
const libraries = ['client', 'guard']

export async function bundleClient(directory) {
  const inputs = [...(await bundleCli()), ...(await bundleLibraries(join(directory, 'cjs')))]
  for (const name of libraries) await writeEntryPoints(directory, name)
  await bundleOtel(directory)
  copyCli(directory)
  const cliFiles = readdirSync(join(directory, 'bundled/cli')).filter((file) => /(?<!^main)\.js$/.test(file))
  for (const file of [
    ...cliFiles.map((name) => `bundled/cli/${name}`),
    'cjs/libraries.js',
    'cjs/otel/index.js',
    'src/otel/index.js',
  ])
    await shortenLocalNames(join(directory, file))
  copyTypes(directory)
  write(join(directory, 'LICENSES.txt'), licensesOf(inputs))
}

/**
 * Bundles both libraries and the CLI's interfaces to them into one CommonJS file, which both module formats load.
 * The renewal worker starts from embedded source. Returns the input files.
 */
async function bundleLibraries(outdir) {
  const contents = [
    ...libraries.map((name) => `export * as ${name} from './${name}/index.js'`),
    `export * as internal from './client/internal.js'`,
    `export * as guardInternal from './guard/internal.js'`,
  ].join('\n')
  const { metafile } = await build({
    ...bundling,
    format: 'cjs',
    define: { 'import.meta.url': 'undefined' },
    banner: { js: `'use strict';` },
    stdin: { contents, resolveDir: source },
    outfile: join(outdir, 'libraries.js'),
    plugins: [{ name: 'loadBuiltIns', setup: loadBuiltIns }],
    metafile: true,
  })
  write(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
  return Object.keys(metafile.inputs)
}

/** An esbuild plugin that avoids `require` for Node.js modules, because an application bundled as an ES module has none. */
function loadBuiltIns(bundler) {
  bundler.onResolve({ filter: /^node:/ }, ({ path, namespace }) =>
    namespace === 'builtIn' ? { path, external: true } : { path, namespace: 'builtIn' },
  )
  bundler.onLoad({ filter: /./, namespace: 'builtIn' }, ({ path }) => ({
    contents: `module.exports = process.getBuiltinModule?.('${path}') ?? require('${path}')`,
  }))
}

async function writeEntryPoints(directory, name) {
  const exported = Object.keys(await import(pathToFileURL(join(source, name, 'index.js')).href))
  write(
    join(directory, 'src', name, 'index.js'),
    `import * as bundle from '../../cjs/libraries.js'\nexport const { ${exported.join(', ')} } = (bundle.default ?? bundle).${name}\n`,
  )
  write(
    join(directory, 'cjs', name, 'index.js'),
    `Object.defineProperty(exports, '__esModule', { value: true })\nObject.assign(exports, require('../libraries.js').${name})\n`,
  )
}

/** Bundles `otel` on its own, because only its users have `@opentelemetry/api`. It finds the channels by their names. */
async function bundleOtel(directory) {
  const options = {
    ...bundling,
    entryPoints: [join(source, 'otel/index.js')],
    external: ['@opentelemetry/api'],
    plugins: [{ name: 'omitUnusedModules', setup: omitUnusedModules }],
  }
  await build({ ...options, format: 'esm', outfile: join(directory, 'src/otel/index.js') })
  await build({ ...options, ...asCommonJs, outfile: join(directory, 'cjs/otel/index.js') })
}

/** An esbuild plugin that leaves out each module of which nothing is used, such as the client's table of errors. */
function omitUnusedModules(bundler) {
  bundler.onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) =>
    kind === 'entry-point' ? undefined : { path: join(resolveDir, path), sideEffects: false },
  )
}

/** Copies the bundled CLI, but lets it use the client and the guard of `bundleLibraries` instead of second copies. */
function copyCli(directory) {
  const filter = (path) => !/\/(client\.js|guard\.js|LICENSES\.txt|[^/]*\.cache)$/.test(path)
  cpSync(cliDirectory, join(directory, 'bundled/cli'), { recursive: true, filter })
  write(join(directory, 'bundled/cli/client.js'), `module.exports = require('../../cjs/libraries.js').internal\n`)
  write(join(directory, 'bundled/cli/guard.js'), `module.exports = require('../../cjs/libraries.js').guardInternal\n`)
  cpSync(join(source, 'cli/main.js'), join(directory, 'src/cli/main.js'))
}

/** Keeps the package at about a megabyte. Classes, public methods and top-level functions keep their names for stack traces. */
async function shortenLocalNames(file) {
  const { target } = bundling
  // Node.js prints the line of an uncaught error, so lines must stay short enough to read.
  const lineLimit = 400
  // The name of a class expression is local too. Without one, the class takes the name of its variable.
  const text = restoreClassNames(readFileSync(file, 'utf8')).replaceAll(/\b([A-Z]\w{2,})=\s*class\s+\1\b/g, '$1=class')
  const { code } = await transform(text, { minify: true, target, lineLimit })
  writeFileSync(file, code)
}

/** Ships one set of type declarations, as CommonJS, because ES modules can import CommonJS but not vice versa. */
function copyTypes(directory) {
  const names = [...libraries, 'otel']
  copyDeclarations(names, join(directory, 'cjs'))
  for (const name of names)
    write(join(directory, 'src', name, 'index.d.ts'), `export * from '../../cjs/${name}/index.js'\n`)
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
