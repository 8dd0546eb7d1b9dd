import { join } from 'node:path'
import t from 'tap'
import { openLevelStateStore } from '../../../src/storage/level-state-store.ts'
import { someRules } from './state-builders.ts'
import { testStateStore } from './state-store-conformance.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

testStateStore(t, (t) => {
  const directory = join(temporaryDirectory(t), 'n1', 'state')
  return () => openLevelStateStore(directory, { rules: someRules })
})
