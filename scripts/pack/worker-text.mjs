// Embeds the renewal thread's code as a string in the built client, so that it still starts after bundling.

/** The module that the build replaces. */
export const workerTextSource = 'src/client/leases/renewal/worker-text.ts'

/** Returns the text of that module. The thread is bundled as CommonJS, so that it need not start a loader of ES modules. */
export async function bundleRenewalThread() {
  const { build } = await import('esbuild')
  const { outputFiles } = await build({
    entryPoints: ['src/client/leases/renewal/renewal-program.ts'],
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    minify: true,
    logLevel: 'warning',
  })
  return `export const workerText = ${JSON.stringify(outputFiles[0].text)}\n`
}
