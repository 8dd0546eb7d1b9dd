// Bundles the CLI, its watchdog and its renewal thread, so that they start quickly. Node.js 20 takes over a
// millisecond for each ES module, and an `import` of a built-in module also loads all of its lazy parts. The bundles
// are therefore CommonJS. They are at the depth of the compiled modules, so the relative path of package.json holds.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { asCommonJs } from './commonjs.mjs'
import { licensesOf } from './licenses.mjs'

export const cliDirectory = 'build/bundled/cli'

/** Options of esbuild. Identifiers are not minified, and lines are kept short, for readable stack traces. */
export const bundling = {
  bundle: true,
  platform: 'node',
  target: 'node20',
  minifyWhitespace: true,
  minifySyntax: true,
  lineLimit: 120,
  logLevel: 'warning',
}

/**
 * The code finds the watchdog and the renewal worker by these names, beside its own file. The inputs are the sources,
 * because the compiler repeats its support code for `using` in every module.
 */
const entryPoints = {
  start: 'src/cli/start.ts',
  client: 'src/client/internal.ts',
  watchdog: 'src/cli/supervise/watchdog.ts',
  'renewal-worker': 'src/client/renewal/renewal-worker.ts',
}

/** Returns the input files. */
export async function bundleCli() {
  const { build } = await import('esbuild')
  const { outputFiles, metafile } = await build({
    ...bundling,
    ...asCommonJs,
    entryPoints,
    outdir: cliDirectory,
    plugins: [{ name: 'loadOnDemand', setup: loadOnDemand }],
    write: false,
    metafile: true,
  })
  mkdirSync(cliDirectory, { recursive: true })
  for (const { path, text } of outputFiles) update(path, text)
  update(join(cliDirectory, 'package.json'), '{ "type": "commonjs" }\n')
  const inputs = Object.keys(metafile.inputs)
  update(join(cliDirectory, 'LICENSES.txt'), licensesOf(inputs))
  return inputs
}

/**
 * An esbuild plugin that keeps the client and the server out of start.js, because not every command needs them. The
 * server is loaded from its compiled modules, and a command says what to install if they are missing.
 */
function loadOnDemand(bundler) {
  bundler.onResolve({ filter: /^\.\.\/.*\/client\/internal\.ts$/ }, () => ({ path: './client.js', external: true }))
  bundler.onResolve({ filter: /^\.\.\/\.\.\// }, ({ kind, path }) =>
    kind === 'dynamic-import'
      ? { path: path.replace(/^\.\.\/\.\.\/(.*)\.ts$/, '../../src/$1.js'), external: true }
      : undefined,
  )
}

/** Leaves an unchanged file alone, because another process may be loading it. */
function update(path, text) {
  if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text)
}
