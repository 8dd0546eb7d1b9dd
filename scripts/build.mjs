// The steps of a build. None checks types, which is left to `npm run lint`.
import { rmSync } from 'node:fs'
import { compileModules, hasAllDeclarations, removeOrphans } from './pack/modules.mjs'
import { bundlePrograms } from './pack/program-bundles.mjs'
import { unlessUpToDate } from './pack/stamps.mjs'
import { runOrExit } from './programs.mjs'

export const compiler = 'node_modules/typescript/bin/tsc'

const inputs = ['src', 'scripts/pack', 'package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.package.json']

/** Builds everything that runs: the node, the CLI and the libraries. This needs no compiler. */
export function buildPrograms() {
  return unlessUpToDate({ name: 'programs', inputs, outputs: /(?<!\.d\.ts)$/ }, async () => {
    await compileModules()
    removeOrphans()
    await bundlePrograms()
  })
}

/** Writes the type declarations, which the packages and the reference pages need. */
export function buildDeclarations() {
  return unlessUpToDate({ name: 'declarations', inputs, outputs: /\.d\.ts$/ }, () => {
    // The incremental compiler does not write a file again that it believes to exist.
    if (!hasAllDeclarations()) rmSync('build/package.tsbuildinfo', { force: true })
    runOrExit(process.execPath, [compiler, '-p', 'tsconfig.package.json'], 'tsc')
  })
}
