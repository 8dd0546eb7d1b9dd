// Embeds the renewal worker's source as a string in the compiled client, so that it still starts after bundling.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `client` is the compiled directory of src/client. */
export async function writeWorkerText(client) {
  const text = await workerTextOf(join(client, 'renewal/renewal-program.js'))
  writeFileSync(join(client, 'renewal/worker-text.js'), workerTextModule(text))
}

/** Returns the module that replaces src/client/renewal/worker-text.ts. */
export function workerTextModule(text) {
  return `export const workerText = ${JSON.stringify(text)}\n`
}

/** Bundles the worker as CommonJS, so that its thread need not start a loader of ES modules. */
export async function workerTextOf(entryPoint) {
  const { build } = await import('esbuild')
  const { outputFiles } = await build({
    entryPoints: [entryPoint],
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    minify: true,
    logLevel: 'warning',
  })
  return outputFiles[0].text
}
