// Builds the checkout: installs packages if the lock file has changed, then builds what has changed. Concurrent runs
// wait for each other. A build that is up to date is not written to, so it may be read-only.
//
//   --for-cluster          leaves out the development packages and the type declarations
//   --local-cluster-only   also leaves out every program but the one behind cluster.sh
//   --no-compile           only installs
import { spawnSync } from 'node:child_process'
import { existsSync, openSync, rmSync } from 'node:fs'
import { buildDeclarations, buildPrograms } from './build.mjs'
import { isInstalled, missingPackages } from './installed.mjs'
import { bundleLocalCluster } from './pack/program-bundles.mjs'
import { exitCodeOf, runOrExit } from './programs.mjs'
import { root } from './root.mjs'
import { rebuildTap } from './test/rebuild-tap.mjs'
import { isWritable } from './writable.mjs'

const quietWaitMs = 2000
/** `--include` overrides NODE_ENV=production and npm's `omit`. The binaries of esbuild and tsc are optional packages. */
const npmFlags = ['--include=optional', '--include=peer', '--no-audit', '--no-fund', '--loglevel=error']

process.chdir(root)
const isReadOnly = !isWritable(existsSync('build') ? 'build' : '.')
if (isReadOnly) process.on('exit', explainReadOnlyFailure)

lockCheckout()
// These handlers run only after the current program has ended, so the lock is not released while that still writes.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
await setUp(process.argv[2])

/** @param {string | undefined} flag */
async function setUp(flag) {
  if (!isInstalled({ omitsDev: true })) installClusterPackages()
  if (flag === '--local-cluster-only') return bundleLocalCluster()
  if (flag === '--for-cluster') return buildPrograms()
  if (!isInstalled()) addDevelopmentPackages()
  if (flag === '--no-compile') return
  await buildPrograms()
  await buildDeclarations()
}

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

/** Installs the node's dependencies, and the build tools of the workspace in scripts/pack. */
function installClusterPackages() {
  say('installing the packages of a cluster (only the first time)')
  runOrExit('npm', ['ci', '--omit=dev', ...npmFlags])
}

/** Unlike `npm ci`, `npm install` leaves the installed packages in place, which running nodes may still load. */
function addDevelopmentPackages() {
  say('installing the development packages (only the first time; this can take minutes)')
  // npm would take a package that a killed installation has partly extracted for a complete one.
  for (const { path, dev } of missingPackages()) if (dev) rmSync(path, { recursive: true, force: true })
  // No development package needs its install script, and our own would build what only a tarball needs.
  runOrExit('npm', ['install', '--include=dev', '--package-lock', '--no-save', '--ignore-scripts', ...npmFlags])
  rebuildTap()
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
