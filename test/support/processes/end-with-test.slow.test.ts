import t from 'tap'
import { once } from 'node:events'
import { fromRoot } from '../checkout.ts'
import { spawnForTest } from './end-with-test.ts'

const module = fromRoot('test/support/processes/end-with-test.ts')

for (const signal of ['SIGKILL', 'SIGALRM', 'SIGTERM'] as const) {
  t.test(`a process that a test started ends when the test is ended by ${signal}, even if it is paused`, async (t) => {
    const test = `import { spawnForTest } from ${JSON.stringify(module)}
      const child = spawnForTest('sleep', ['10000'], { stdio: ['ignore', 'inherit', 'ignore'] })
      child.kill('SIGSTOP')
      process.stdout.write('started')`
    const starter = spawnForTest(process.execPath, ['--input-type=module', '-e', test], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(starter.stdout, 'data')
    starter.kill(signal)
    // `close` fires only after both the starter and its child have closed the output pipe.
    t.same(await once(starter, 'close'), [null, signal])
  })
}
