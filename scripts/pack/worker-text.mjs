// Puts the program of the client's renewing thread as a text into the compiled client, so that it survives bundlers.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `client`: the compiled folder src/client. */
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
