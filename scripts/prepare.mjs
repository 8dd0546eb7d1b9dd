// npm's `prepare`: builds the package when it is packed, and when npm installs it from git. `npm ci` runs it, too, and
// may have left the compiler out (`--omit=dev`); then there is nothing to do.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { buildDeclarations, buildPrograms, compiler } from './build.mjs'
import { cliDirectory } from './pack/program-bundles.mjs'
import { makeCommonJs } from './pack/commonjs.mjs'
import { root } from './root.mjs'
import { rebuildTap } from './test/rebuild-tap.mjs'

process.chdir(root)
// npm also runs `prepare` for every `npx holdfast` in a clone. Skip the build then: it takes seconds and rewrites files
// that other processes are loading.
const isOnlyRun = process.env.npm_command === 'exec' && existsSync(join(cliDirectory, 'main.js'))
if (existsSync(compiler) && !isOnlyRun) {
  await buildDeclarations()
  await buildPrograms()
  await makeCommonJs()
}

// The variable is set while npm installs this package from git, where no tests run.
const isCloneSetup = ['ci', 'install'].includes(process.env.npm_command) && !process.env._PACOTE_NO_PREPARE_
if (isCloneSetup) rebuildTap()
