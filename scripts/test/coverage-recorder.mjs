// Preloaded into each test process by `npm test -- all`. Records which blocks of build/src ran, and writes them to the
// directory HOLDFAST_COVERAGE on exit. NODE_V8_COVERAGE would record every module of every child process instead, which
// takes gigabytes and slows down the nodes that tests start.
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector'
import { join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

const directory = process.env.HOLDFAST_COVERAGE

if (directory !== undefined && isMainThread) {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: true })
  process.on('exit', () => {
    session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw error
      const result = coverage.result.filter(({ url }) => /^file:.*\/build\/src\//.test(url))
      writeFileSync(join(directory, `coverage-${randomUUID()}.json`), JSON.stringify({ result }))
    })
  })
}
