// Builds a CommonJS copy of the libraries for tools that cannot load ES modules: Jest, and TypeScript in CommonJS
// projects. Node.js itself never loads it (`module-sync` comes first in package.json), so a process cannot get two
// copies of the client. The copy is at the same directory depth as the original, so relative paths still resolve.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

const source = 'build/src'
const copy = 'build/cjs'
export const libraries = ['client', 'guard', 'otel', 'testing']

/** Options of esbuild. */
export const asCommonJs = {
  format: 'cjs',
  platform: 'node',
  target: 'node26',
  define: { 'import.meta.url': 'fileUrl' },
  // This runs before the CLI's version check, and Node.js 12 cannot require `node:url`.
  banner: { js: `'use strict';const fileUrl = require('url').pathToFileURL(__filename).href;` },
}

export async function makeCommonJs() {
  const { build } = await import('esbuild')
  rmSync(copy, { recursive: true, force: true })
  mkdirSync(copy, { recursive: true })
  writeFileSync(join(copy, 'package.json'), '{ "type": "commonjs" }\n')
  const { metafile } = await build({
    entryPoints: libraries.map((name) => join(source, name, 'index.js')),
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    outdir: copy,
    write: false,
    metafile: true,
  })
  // One output file for each module, so that the libraries share their classes.
  const entryPoints = Object.keys(metafile.inputs)
  await build({ entryPoints, outbase: source, outdir: copy, ...asCommonJs, logLevel: 'warning' })
  copyDeclarations(libraries, copy)
}

/**
 * Copies the declaration files that these libraries need, as listed by the compiler.
 * @param {string[]} names
 * @param {string} directory
 */
export function copyDeclarations(names, directory) {
  makeClientTypeStructural()
  const entries = names.map((name) => join(source, name, 'index.d.ts'))
  const flags = ['--listFilesOnly', '--ignoreConfig', '--module', 'nodenext']
  const listed = execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', ...flags, ...entries], {
    encoding: 'utf8',
  })
  const files = listed
    .trim()
    .split('\n')
    .map((file) => relative(source, file))
  for (const file of files.filter((path) => !path.startsWith('..'))) {
    // Indenting with tabs helps to keep `holdfast-client` at about a megabyte.
    const text = readFileSync(join(source, file), 'utf8').replaceAll(/(?<=^(?: {4})*) {4}/gm, '\t')
    mkdirSync(dirname(join(directory, file)), { recursive: true })
    writeFileSync(join(directory, file), text)
  }
}

/**
 * Removes the marker of private fields from the declaration of `LockClient`. It would make the class incompatible with
 * its copy in the other package, so the testing kit's client could not be passed to code that uses `holdfast-client`.
 */
function makeClientTypeStructural() {
  const file = join(source, 'client/lock-client.d.ts')
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^ *#private;\n/m, ''))
}
