// Makes a second copy of what programs import, as CommonJS, for those who cannot load ES modules: Jest, and TypeScript
// in CommonJS projects. Node.js itself never loads it (`module-sync` comes first in package.json), so a process does
// not get two clients. The copy lies as deep as the original, and so finds the same files beside the sources.
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { reachableFrom } from './reachable.mjs'
import { writeWorkerText } from './worker-text.mjs'

const source = 'build/src'
const copy = 'build/cjs'
const entries = ['client/index', 'guard/index', 'testing/index']

/** Options of esbuild. */
export const asCommonJs = {
  format: 'cjs',
  platform: 'node',
  target: 'node20',
  define: { 'import.meta.url': 'fileUrl' },
  banner: { js: `'use strict';const fileUrl = require('node:url').pathToFileURL(__filename).href;` },
}

export async function makeCommonJs() {
  const { build } = await import('esbuild')
  await writeWorkerText(join(source, 'client'))
  rmSync(copy, { recursive: true, force: true })
  mkdirSync(copy, { recursive: true })
  writeFileSync(join(copy, 'package.json'), '{ "type": "commonjs" }\n')
  await build({
    entryPoints: reachableFrom(
      entries.map((entry) => `${entry}.js`),
      source,
    ).map((file) => join(source, file)),
    outbase: source,
    outdir: copy,
    ...asCommonJs,
    logLevel: 'warning',
  })
  const types = reachableFrom(
    entries.map((entry) => `${entry}.d.ts`),
    source,
  )
  for (const file of types) cpSync(join(source, file), join(copy, file))
}
