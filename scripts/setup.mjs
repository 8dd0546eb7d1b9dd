// Builds the checkout: installs packages if the lock file has changed, then builds what has changed. Concurrent runs
// wait for each other. With --no-compile it only installs, and with --local-cluster-only it builds only
// the program behind cluster.sh. A build that is up to date is not written to, so it may be read-only.
import { spawnSync } from 'node:child_process'
import { existsSync, openSync } from 'node:fs'
import { buildDeclarations, buildPrograms } from './build.mjs'
import { isInstalled } from './installed.mjs'
import { bundleLocalCluster } from './pack/program-bundles.mjs'
import { exitCodeOf, runOrExit } from './programs.mjs'
import { root } from './root.mjs'
import { isWritable } from './writable.mjs'

const quietWaitMs = 2000

process.chdir(root)
const isReadOnly = !isWritable(existsSync('build') ? 'build' : '.')
if (isReadOnly) process.on('exit', explainReadOnlyFailure)

lockCheckout()
// These handlers run only after the current program has ended, so the lock is not released while that still writes.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
if (!isInstalled()) install()
if (process.argv.includes('--local-cluster-only')) await bundleLocalCluster()
else if (!process.argv.includes('--no-compile')) await compile()

/**
 * Takes the kernel's lock on this directory, which ends with the process even if that is killed. Node.js has no `flock`,
 * and a package cannot help before the packages are installed.
 */
function lockCheckout() {
  if (process.platform === 'darwin') {
    const O_EXLOCK = 0x20
    openSync('.', O_EXLOCK)
    return
  }
  // The lock belongs to the open directory, which this process keeps after the program has exited.
  const stdio = ['ignore', 'ignore', 'inherit', openSync('.')]
  let result = spawnSync('flock', ['3'], { stdio, timeout: quietWaitMs })
  if (result.error?.code === 'ETIMEDOUT') {
    say('waiting for another build in this directory to finish')
    result = spawnSync('flock', ['3'], { stdio })
  }
  if (exitCodeOf('flock', result) !== 0) say('building without a lock, so start no other build in this directory')
}

function install() {
  say('installing packages (only the first time; this can take minutes)')
  // These flags override NODE_ENV=production and npm's `omit`. The compiler's binary is an optional package.
  const everything = ['--include=dev', '--include=optional', '--include=peer']
  runOrExit('npm', ['ci', ...everything, '--no-audit', '--no-fund', '--loglevel=error'])
}

async function compile() {
  await buildPrograms()
  await buildDeclarations()
}

/** @param {number} exitCode */
function explainReadOnlyFailure(exitCode) {
  if (exitCode === 0) return
  say(`${process.cwd()} is read-only, and its build is missing or outdated. Run npm run build with write access.`)
}

/**
 * Prints a progress message, because npm is silent without a terminal.
 * @param {string} line
 */
function say(line) {
  process.stderr.write(`${line}\n`)
}
