// Embeds the renewal worker's source as a string in the compiled client, so that it still starts after bundling.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `client` is the compiled directory of src/client. */
export async function writeWorkerText(client) {
  const { build } = await import('esbuild')
  const { outputFiles } = await build({
    entryPoints: [join(client, 'renewal/renewal-worker.js')],
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    minify: true,
    logLevel: 'warning',
  })
  const text = JSON.stringify(outputFiles[0].text)
  writeFileSync(join(client, 'renewal/worker-text.js'), `export const workerText = ${text}\n`)
}
