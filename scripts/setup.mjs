// Builds the checkout: installs packages if the lock file has changed, then compiles what has changed. Concurrent runs
// wait for each other. With --no-compile it only installs.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { chmodSync, existsSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { hashOfLock, installedMark } from './installed.mjs'

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '..'))

const program = 'build/src/cli/main.js'

await takeTurn()
if (!existsSync(installedMark) || readFileSync(installedMark, 'utf8') !== hashOfLock()) {
  say('installing packages (only the first time; this can take minutes)')
  run('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error'])
  writeFileSync(installedMark, hashOfLock())
}
if (!process.argv.includes('--no-compile')) {
  if (!existsSync(program)) say('compiling')
  run('node_modules/.bin/tsc', ['-p', '.'])
  // Afterwards, because tsc does not write a file again if it believes that it is there.
  for (const folder of ['src', 'test', 'bench']) removeStaleOutput(folder)
  // npx makes the program executable only when it first sees this folder, not after every compilation.
  chmodSync(program, 0o755)
}

/** Waits until no other set-up of this clone runs, and keeps others out until this process ends. */
async function takeTurn() {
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
    if (attempt === 20) process.stderr.write('waiting for another set-up of this clone\n')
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

/** npm and tsc print nothing without a terminal, and somebody may be waiting for the first node. */
function say(line) {
  process.stderr.write(`${line}\n`)
}

function run(command, args) {
  // Output goes to stderr, so that a script reading our stdout sees only its own results.
  const { status } = spawnSync(command, args, { stdio: ['ignore', 2, 2] })
  if (status !== 0) process.exit(status ?? 1)
}

/** Deletes compiled files and folders whose source is gone, so that deleted tests do not run. */
function removeStaleOutput(folder) {
  // A package being packed may have no tests.
  if (!existsSync(join('build', folder))) return
  for (const file of readdirSync(join('build', folder), { recursive: true })) {
    const source = join(folder, file.replace(/(\.d\.ts|\.js\.map|\.js)$/, '.ts'))
    if (!existsSync(source)) rmSync(join('build', folder, file), { recursive: true, force: true })
  }
}
