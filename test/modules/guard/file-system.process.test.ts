// Tests how the file guard interprets the errors of the file system. It replaces a function of `node:fs/promises`, so it
// needs its own process. test/integrations/stores/nfs gets the same error from a real server.
import { constants } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { realFileSystem } from '../../../src/guard/file-system.ts'
import { interceptFileOperations } from './file-steps.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test('only ENOENT shows that a name to remove is gone', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  t.equal(await realFileSystem.remove(path), false)
  const stale = Object.assign(new Error('stale file handle'), { code: 'UNKNOWN', errno: -constants.errno.ESTALE })
  interceptFileOperations((_, target) => (target === path ? Promise.reject(stale) : undefined))
  await t.rejects(realFileSystem.remove(path), stale)
})
