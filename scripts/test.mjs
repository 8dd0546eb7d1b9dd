// `npm test` runs all tests and then prints which lines and branches of the server they ran. With arguments, there is
// no such report:
//
//   npm test -- test/raft/log.test.ts                  runs this file as it is, without compiling it
//   npm test -- test/raft/log.test.ts --grep 'a title' only the tests with that text (or /pattern/) in their titles
//   npm test -- test/raft/log.test.ts --watch          again whenever it or something that it imports is saved
//   npm test -- build/test/raft/log.test.js            all other arguments go to tap
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '..'))

const tap = 'node_modules/.bin/tap'
/** The rest mostly runs in threads, and in processes that are killed before they can write their coverage. */
const server = ['raft', 'lockfsm', 'storage', 'node', 'codec', 'http'].map((folder) => `build/src/${folder}/**`)

const preload = new URL('test-preload.mjs', import.meta.url).href
const preloading = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${preload}`.trim() }

const args = process.argv.slice(2)
const isSource = args.some((argument) => argument.endsWith('.ts'))
await run(process.execPath, ['scripts/setup.mjs', '--tap', ...(isSource ? [] : ['--build'])])
// Most tests with real processes mainly wait, so it is faster to run more of them than there are cores.
if (isSource) await runSources()
else if (args.length > 0) await run(tap, ['run', ...args], preloading)
else await withCoverage((recording) => run(tap, ['run', '--jobs=4'], recording))

async function runSources() {
  const options = { grep: { type: 'string', multiple: true, default: [] }, watch: { type: 'boolean', default: false } }
  const { values, positionals: files } = parseArgs({ args, options, allowPositionals: true })
  const titles = values.grep.map((text) =>
    /^\/.*\/[a-z]*$/.test(text) ? text : text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&'),
  )
  // The limit of .taprc, which only `tap run` reads.
  const environment = { TAP_TIMEOUT: '600', TAP_FILTER_QUIETLY: '1' }
  if (titles.length > 0) environment.TAP_GREP = titles.join('\n')
  const flags = [...(values.watch ? ['--watch'] : []), '--import=tsx']
  for (const file of files) await run(process.execPath, [...flags, file], environment)
}

async function withCoverage(runTests) {
  const folder = join(process.cwd(), 'node_modules', '.cache', 'holdfast-coverage')
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  await runTests({ HOLDFAST_COVERAGE: folder, ...preloading })
  const report = ['report', '--temp-directory', folder, '--reporter', 'text', '--all', '--src', 'build/src']
  await run('node_modules/.bin/c8', [
    ...report,
    ...server.flatMap((files) => ['--include', files]),
    ...withoutCode().flatMap((file) => ['--exclude', file]),
  ])
}

/** Files without any code would count as never run. */
function withoutCode() {
  const files = readdirSync('build/src', { recursive: true }).filter((name) => name.endsWith('.js'))
  const empty = files
    .map((name) => join('build/src', name))
    .filter((file) => /^(\/\/.*\n)*export {};\n/.test(readFileSync(file, 'utf8')))
  return [...empty, '**/*.d.ts']
}

async function run(program, words, environment = {}) {
  const child = spawn(program, words, { stdio: 'inherit', env: { ...process.env, ...environment } })
  // A terminal sends SIGINT to both of us.
  process.on('SIGINT', () => {})
  for (const signal of ['SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
  const [status] = await once(child, 'exit')
  if (status !== 0) process.exit(status ?? 1)
}
