// A write is confirmed only once it is synced. Only a crash of the whole machine would show that a sync is missing, so
// the test looks at the options that LevelDB is called with.
import { constants, promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { Level } from 'level'
import t from 'tap'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { openLevelStateStore } from '../../../src/storage/level-state-store.ts'
import { journaledLog } from './journal-builders.ts'
import { history, newProcessState } from './write-history.ts'
import { someRules } from './state-builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** The prototype of all chained batches. */
async function chainedBatches(directory: string): Promise<ReturnType<Level['batch']>> {
  const database = new Level(directory)
  await database.open()
  const batch = database.batch()
  let prototype = batch
  while (!Object.hasOwn(prototype, 'write')) prototype = Object.getPrototypeOf(prototype)
  await batch.close()
  await database.close()
  return prototype
}

t.test('B127 every write to log and state is synced', async (t) => {
  const directory = temporaryDirectory(t)
  const prototype = await chainedBatches(join(directory, 'other'))
  const writes = t.capture(prototype, 'write', prototype.write)
  const log = await openLevelLogStore(join(directory, 'log'))
  const state = await openLevelStateStore(join(directory, 'state'), { rules: someRules })
  const life = newProcessState()
  for (const step of history) {
    await step.run({ log, state }, life)
    const options = writes().map(({ args }) => args[0])
    t.ok(
      options.length > 0 && options.every((each) => each !== undefined && 'sync' in each && each.sync === true),
      step.name,
    )
  }
  await Promise.all([log.close(), state.close()])
})

t.test('B127 the journal is opened for synchronous writes', async (t) => {
  const opens = t.capture(promises, 'open', promises.open)
  syncBuiltinESMExports()
  const { directory, store } = await journaledLog(t, 2)
  const flags = opens().flatMap(({ args: [path, flag] }) => (path === join(directory, 'journal') ? [flag] : []))
  opens.restore()
  syncBuiltinESMExports()
  t.same(flags, [constants.O_WRONLY | constants.O_DSYNC])
  await store.close()
})
