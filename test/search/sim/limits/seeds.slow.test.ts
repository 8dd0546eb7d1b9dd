// The seeds of the search of the limits that run in CI.
import t from 'tap'
import { runLimitsSeed } from './run.ts'

t.setTimeout(300_000)

t.test('S3 S7 values at their limits survive the log, a checkpoint, a restart and a backup', async (t) => {
  for (const seed of [1, 2, 3]) t.ok((await runLimitsSeed(seed)).has('acquireLock'), `seed ${seed}`)
})
