// Compiles each module of `src` into `build/src`, because Node.js strips no types in an installed package. The entry
// points, the CommonJS copy and the commands that the CLI loads on demand use these modules. No types are checked here.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { update } from './update.mjs'
import { bundleRenewalThread, workerTextSource } from './worker-text.mjs'

const outdir = 'build/src'

/** @param {string[]} sources By default, all of them. */
export async function compileModules(sources = allSources()) {
  const { build } = await import('esbuild')
  const options = {
    outbase: 'src',
    outdir,
    target: 'node26',
    sourcemap: true,
    sourcesContent: false,
    write: false,
    logLevel: 'warning',
  }
  const entryPoints = sources.filter((source) => source !== workerTextSource)
  const { outputFiles } = await build({ entryPoints, ...options })
  for (const { path, text } of outputFiles) update(path, withJavaScriptImports(text))
  update(join(outdir, 'client/leases/renewal/worker-text.js'), await bundleRenewalThread())
}

/** Deletes the modules and declarations whose source is gone, so that they are not packed. */
export function removeOrphans() {
  for (const file of readdirSync(outdir, { recursive: true })) {
    const source = join('src', file.replace(/(\.d\.ts|\.js\.map|\.js)$/, '.ts'))
    if (!existsSync(source)) rmSync(join(outdir, file), { recursive: true, force: true })
  }
}

export function hasAllDeclarations() {
  return allSources().every((source) => existsSync(join('build', source.replace(/\.ts$/, '.d.ts'))))
}

/** @returns {string[]} */
function allSources() {
  const files = readdirSync('src', { recursive: true }).map((file) => join('src', file))
  return files.filter((file) => file.endsWith('.ts') && !file.endsWith('.d.ts'))
}

/**
 * esbuild does not rewrite the extensions of imports. The text keeps its length, so the source map stays valid.
 * @param {string} text
 */
function withJavaScriptImports(text) {
  return text.replaceAll(/\b((?:from |import |import\(\s*)"\.[^"]*)\.ts"/g, '$1.js"')
}
