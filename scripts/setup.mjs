// Builds the checkout: installs packages if the lock file has changed, then compiles what has changed. Concurrent runs
// wait for each other. With --no-compile it only installs, and with --local-cluster-only it builds only the program behind
// cluster.sh, without checking types. A build that is up to date is not written to, so it may be read-only.
import { spawnSync } from 'node:child_process'
import { existsSync, openSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isInstalled } from './installed.mjs'
import { bundleLocalCluster, bundlePrograms } from './pack/program-bundles.mjs'
import { exitCodeOf } from './programs.mjs'
import { isWritable } from './writable.mjs'

const compilerState = 'build/tsconfig.tsbuildinfo'
const quietWaitMs = 2000

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '..'))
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
  // npm compiles too (prepare.mjs). If it is killed, the next build must not trust the compiled files.
  rmSync(compilerState, { force: true })
  // These flags override NODE_ENV=production and npm's `omit`. The compiler's binary is an optional package.
  const everything = ['--include=dev', '--include=optional', '--include=peer']
  run('npm', ['ci', ...everything, '--no-audit', '--no-fund', '--loglevel=error'])
}

async function compile() {
  if (!existsSync('build/src/cli/main.js')) say('compiling')
  // `npm ci` builds everything but the tests, which cannot be added to a read-only build.
  const project = isReadOnly && !existsSync(compilerState) ? 'tsconfig.package.json' : '.'
  run(process.execPath, ['node_modules/typescript/bin/tsc', '-p', project], 'tsc')
  // Remove stale output after compiling, because incremental tsc does not rewrite a file that it believes exists.
  for (const directory of ['src', 'test', 'bench']) removeStaleOutput(directory)
  await bundlePrograms()
}

/** @param {number} exitCode */
function explainReadOnlyFailure(exitCode) {
  if (exitCode === 0) return
  say(`${process.cwd()} is read-only, and its build is missing or outdated. Run npm run build with write access.`)
}

/**
 * Prints a progress message, because npm and tsc are silent without a terminal.
 * @param {string} line
 */
function say(line) {
  process.stderr.write(`${line}\n`)
}

/**
 * Runs a program, and exits if it fails.
 * @param {string} program
 * @param {string[]} args
 * @param {string} name The program's name in messages.
 */
function run(program, args, name = program) {
  // Output goes to stderr, so that a script reading our stdout sees only its own results.
  const exitCode = exitCodeOf(name, spawnSync(program, args, { stdio: ['ignore', 2, 2] }))
  if (exitCode !== 0) process.exit(exitCode)
}

/** Deletes compiled files and directories whose source is gone, so that deleted tests do not run. */
function removeStaleOutput(directory) {
  // A package being packed may have no tests.
  if (!existsSync(join('build', directory))) return
  for (const file of readdirSync(join('build', directory), { recursive: true })) {
    const source = join(directory, file.replace(/(\.d\.ts|\.js\.map|\.js)$/, '.ts'))
    if (!existsSync(source)) rmSync(join('build', directory, file), { recursive: true, force: true })
  }
}
