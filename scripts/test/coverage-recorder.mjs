// Preloaded into each test process and its child processes. Records which blocks of src ran in the main thread,
// and writes them to the directory TEST_COVERAGE on exit. NODE_V8_COVERAGE would also record every dependency, which
// takes gigabytes.
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isMainThread } from 'node:worker_threads'
import { root } from '../root.mjs'

const directory = process.env.TEST_COVERAGE

if (directory !== undefined && isMainThread) {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: true })
  process.on('exit', () => {
    session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw error
      const result = coverage.result.filter(({ url }) => url.startsWith(urlOf('src/')))
      writeFileSync(join(directory, `coverage-${randomUUID()}.json`), JSON.stringify({ result }))
    })
  })
  // A node and the CLI must use the source, because the report cannot merge a bundle with them.
  if (isRunning('src/main.js')) replaceBundle('bundled/node/start.js', await import(urlOf('src/start.ts')))
  if (isRunning('src/cli/main.js') || isRunning('bundled/cli/main.js')) {
    const cli = await import(urlOf('src/cli/start.ts'))
    const watchdog = await import(urlOf('src/cli/supervise/watchdog-process.ts'))
    replaceBundle('bundled/cli/code-cache.js', { requireBundle: () => ({ ...cli, ...watchdog }) })
  }
}

function urlOf(file) {
  return pathToFileURL(join(root, file)).href
}

function isRunning(main) {
  return process.argv[1] === join(root, 'build', main)
}

function replaceBundle(bundle, exports) {
  createRequire(import.meta.url).cache[join(root, 'build', bundle)] = { exports, loaded: true }
}
