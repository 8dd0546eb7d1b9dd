import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { someEntry, someHardState, someMeta, write } from './builders.ts'
import { testLogStore } from './log-store-conformance.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

testLogStore(t, (t, { firstIndex } = { firstIndex: 1 }) => {
  const directory = join(temporaryDirectory(t), 'n1', 'log')
  return () => openLevelLogStore(directory, { firstIndex: asIndex(firstIndex) })
})

t.test("12 MiB of entries need no flush, which would wait for the state database's compactions", async (t) => {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  // LevelDB starts a new write-ahead log for each flush.
  const writeAheadLogs = (): string[] => readdirSync(directory).filter((name) => name.endsWith('.log'))
  await write(store, { meta: someMeta, hardState: someHardState(1) })
  const before = writeAheadLogs()
  const payload = 'x'.repeat(2 ** 20)
  for (let index = 1; index <= 12; index++) await write(store, { entries: [someEntry({ index, payload })] })
  t.strictSame(writeAheadLogs(), before)
  await store.close()
})
