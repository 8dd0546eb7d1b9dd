// Tests the warning on unsafe file systems. It replaces `statfs`, because mounting one needs root and a server.
import { promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import { fileTokens, guardedRead, guardedReplace } from '../../src/guard/index.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.test('the guard still works on SMB, and warns once', async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  const folder = temporaryDirectory(t)
  const file = { path: join(folder, 'file'), token: 1 }
  await guardedReplace(file, 'local')
  t.same(warnings.args(), [], 'a local disk causes no warning')

  Object.assign(promises, { statfs: () => Promise.resolve({ type: 0xfe534d42n }) })
  syncBuiltinESMExports()
  await guardedReplace(file, 'shared')
  t.equal(String(await guardedRead(file)), 'shared')
  await fileTokens({ folder }).admit({ resource: 'other', token: 1 })
  t.match(warnings.args(), [[/file\.fence is on SMB, where the file guard can lose writes/, 'HoldfastWarning']])
})
