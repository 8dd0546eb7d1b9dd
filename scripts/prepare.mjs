// npm's `prepare`: builds the package when it is packed, and when npm installs it from git. `npm ci` runs it, too, and
// may have left the compiler out (`--omit=dev`); then there is nothing to do.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { buildDeclarations, buildPrograms, compiler } from './build.mjs'
import { cliDirectory } from './pack/program-bundles.mjs'
import { makeCommonJs } from './pack/commonjs.mjs'
import { root } from './root.mjs'

process.chdir(root)
// npm also runs `prepare` for every `npx holdfast` in a clone. Skip the build then: it takes seconds and rewrites files
// that other processes are loading.
const isOnlyRun = process.env.npm_command === 'exec' && existsSync(join(cliDirectory, 'main.js'))
if (existsSync(compiler) && !isOnlyRun) {
  await buildDeclarations()
  await buildPrograms()
  await makeCommonJs()
}

// Tap applies the plugin list of .taprc only after it has rebuilt itself, so its first run would fail. The variable is
// set while npm installs this package from git, where no tests run.
const tap = 'node_modules/.bin/tap'
const isCloneSetup = ['ci', 'install'].includes(process.env.npm_command) && !process.env._PACOTE_NO_PREPARE_
if (isCloneSetup && existsSync(tap)) {
  const { status, stderr } = spawnSync(process.execPath, [tap, 'build'], { encoding: 'utf8' })
  if (status !== 0) console.error(`${stderr}\nRebuilding tap failed. This affects npx tap, but not npm test.`)
}
