// How the commands that read a data directory report its errors.
import { join } from 'node:path'
import { Level } from 'level'
import t from 'tap'
import { rethrowAsFileFailure } from '../../../src/cli/common/offline.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test('a database that fails to open is reported with the reason', async (t) => {
  const database = new Level(join(temporaryDirectory(t), 'log'), { createIfMissing: false })
  await t.rejects(database.open().catch(rethrowAsFileFailure), { message: /failed to open \(.*log: does not exist/ })
})
