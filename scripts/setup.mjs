// Builds the checkout: installs packages if the lock file has changed, then compiles what has changed. Concurrent runs
// wait for each other. With --no-compile it only installs.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isInstalled } from './installed.mjs'
import { bundlePrograms } from './pack/program-bundles.mjs'

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '..'))

await acquireSetupLock()
if (!isInstalled()) {
  say('installing packages (only the first time; this can take minutes)')
  run('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error'])
}
if (!process.argv.includes('--no-compile')) {
  if (!existsSync('build/src/cli/main.js')) say('compiling')
  run('node_modules/.bin/tsc', ['-p', '.'])
  // Remove stale output after compiling, because incremental tsc does not rewrite a file that it believes exists.
  for (const directory of ['src', 'test', 'bench']) removeStaleOutput(directory)
  await bundlePrograms()
}

/** Acquires a lock file that excludes other setup runs in this clone until this process exits. */
async function acquireSetupLock() {
  const clone = createHash('sha256').update(process.cwd()).digest('hex').slice(0, 16)
  const lock = join(tmpdir(), `holdfast-setup-${clone}`)
  for (let attempt = 0; ; attempt++) {
    try {
      const file = openSync(lock, 'wx')
      writeSync(file, String(process.pid))
      process.on('exit', () => rmSync(lock, { force: true }))
      for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
      return
    } catch (error) {
      if (error.code !== 'EEXIST') throw error
    }
    if (attempt === 20) process.stderr.write('waiting for another build in this directory to finish\n')
    // An empty lock file is still being written; one whose process has ended is stale.
    if (attempt > 5 && !isAlive(readLock(lock))) rmSync(lock, { force: true })
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

function readLock(lock) {
  return existsSync(lock) ? Number(readFileSync(lock, 'utf8')) : 0
}

function isAlive(pid) {
  if (pid === 0) return false
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return error.code === 'EPERM'
  }
}

/** Prints a progress message, because npm and tsc are silent without a terminal. */
function say(line) {
  process.stderr.write(`${line}\n`)
}

function run(command, args) {
  // Output goes to stderr, so that a script reading our stdout sees only its own results.
  const { status } = spawnSync(command, args, { stdio: ['ignore', 2, 2] })
  if (status !== 0) process.exit(status ?? 1)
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
