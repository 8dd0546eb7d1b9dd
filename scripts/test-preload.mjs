// Loaded into every process of the tests (NODE_OPTIONS=--import). Records which blocks of build/src ran, and writes
// them to HOLDFAST_COVERAGE when the process ends. NODE_V8_COVERAGE would do so for every module that Node.js loads:
// three megabytes for each of a thousand processes. It would also slow down nodes that are killed anyway and so never
// write their coverage.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector'
import module, { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

// tap would trace the modules of every process, also of those that tests start, for a feature that we do not use. That
// doubles the start time of a node. This variable turns it off; it is read once, after this module has run.
process.env.__TAPJS_PROCESSINFO_TESTING_NO_REGISTER__ = String(process.pid)
// For the same feature, and for mocked modules, tap starts a thread in every test and sends all imports through it: a
// quarter of the time of a short test. Without hooks to register there is no such thread.
module.register = () => {}
syncBuiltinESMExports()

// With PROPERTY_SEED the properties of a test draw the same values in every run, one seed after the other from there.
const seed = process.env.PROPERTY_SEED
if (seed !== undefined && isMainThread && process.argv[1]?.endsWith('.test.js')) {
  const { default: fc } = await import('fast-check')
  let next = Number(seed)
  fc.configureGlobal({
    get seed() {
      return next++
    },
  })
}

const folder = process.env.HOLDFAST_COVERAGE
// Recording makes a busy loop take half as long again. These tests play thousands of runs of code that shorter tests
// cover.
const isLong = /sim.(seeds|properties.\w+)\.test\.js$/.test(process.argv[1] ?? '')
if (folder !== undefined && isMainThread && !isLong) {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: true })
  process.on('exit', () => {
    session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw error
      const result = coverage.result.filter(({ url }) => /^file:.*\/build\/src\//.test(url))
      if (result.length === 0) return
      // Random, because process ids are reused.
      writeFileSync(join(folder, `coverage-${randomBytes(8).toString('hex')}.json`), JSON.stringify({ result }))
    })
  })
}
