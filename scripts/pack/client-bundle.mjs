// Bundles the code, dependencies and types of `holdfast-client`.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { build } from 'esbuild'
import { bundleCli, bundling, cliDirectory } from './program-bundles.mjs'
import { asCommonJs, copyDeclarations, renewalWorker } from './commonjs.mjs'
import { licensesOf } from './licenses.mjs'
import { writeWorkerText } from './worker-text.mjs'

const source = 'build/src'
const libraries = ['client', 'guard']

export async function bundleClient(directory) {
  await writeWorkerText(join(source, 'client'))
  const inputs = [...(await bundleCli()), ...(await bundleShared(join(directory, 'cjs')))]
  await bundleModules(join(directory, 'src'))
  await bundleCommonJs(join(directory, 'cjs'))
  copyCli(directory)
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
 * Bundles the ES modules. The code locates the renewal worker relative to its own file, so all chunks go into one
 * directory, and the entry points only re-export them.
 */
async function bundleModules(outdir) {
  const entries = {
    ...Object.fromEntries(libraries.map((name) => [name, `${name}/index.js`])),
    'renewal-worker': renewalWorker,
  }
  await build({
    ...bundling,
    entryPoints: Object.entries(entries).map(([out, file]) => ({ in: join(source, file), out })),
    outdir: join(outdir, 'chunks'),
    format: 'esm',
    splitting: true,
    plugins: [useShared('../../cjs/shared.js')],
  })
  for (const name of libraries) write(join(outdir, entries[name]), `export * from '../chunks/${name}.js'\n`)
}

/**
 * CommonJS cannot be split into chunks, so one file has both libraries and the CLI's interface to the client. The
 * renewal worker starts from embedded source.
 */
async function bundleCommonJs(outdir) {
  const contents = [
    ...libraries.map((name) => `export * as ${name} from './${name}/index.js'`),
    `export * as internal from './client/internal.js'`,
  ].join('\n')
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

/** Copies the bundled CLI, but lets it use the client of `bundleCommonJs` instead of a third copy. */
function copyCli(directory) {
  const filter = (path) => !/\/(client\.js|renewal-worker\.js|LICENSES\.txt)$/.test(path)
  cpSync(cliDirectory, join(directory, 'bundled/cli'), { recursive: true, filter })
  write(join(directory, 'bundled/cli/client.js'), `module.exports = require('../../cjs/libraries.js').internal\n`)
  cpSync(join(source, 'cli/main.js'), join(directory, 'src/cli/main.js'))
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
