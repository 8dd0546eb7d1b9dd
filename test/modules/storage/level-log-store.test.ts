import { join } from 'node:path'
import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { testLogStore } from './log-store-conformance.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

testLogStore(t, (t, { firstIndex } = { firstIndex: 1 }) => {
  const directory = join(temporaryDirectory(t), 'n1', 'log')
  return () => openLevelLogStore(directory, { firstIndex: asIndex(firstIndex) })
})
