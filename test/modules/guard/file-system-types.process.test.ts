// Tests the rejection of unsafe file systems. It replaces `statfs`, because mounting one needs root and a server.
// test/integrations/stores/nfs has real soft mounts.
import { promises, readdirSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import { fileTokens, guardedRead, guardedReplace } from '../../../src/guard/index.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

Object.assign(promises, { statfs: () => Promise.resolve({ type: 0xfe534d42n }) })
syncBuiltinESMExports()

t.test('the guard rejects SMB before it creates anything, unless the caller opts out', async (t) => {
  const folder = temporaryDirectory(t)
  const file = { path: join(folder, 'file'), token: 1 }
  const fence = { resource: 'other', token: 1 }
  const unsafe = { code: 'unsafe_file_system', message: /is on SMB, where .* set allowUnsafeFileSystem/ }
  await t.rejects(guardedReplace(file, 'shared'), unsafe)
  await t.rejects(fileTokens({ folder }).admit(fence), unsafe)
  t.same(readdirSync(folder), [])

  const allowed = { ...file, allowUnsafeFileSystem: true }
  await guardedReplace(allowed, 'shared')
  t.equal(String(await guardedRead(allowed)), 'shared')
  t.same(await fileTokens({ folder, allowUnsafeFileSystem: true }).admit(fence), { kind: 'admitted' })
  await t.rejects(guardedRead(file), unsafe)
  await t.rejects(guardedRead({ ...file, allowUnsafeFileSystem: 'false' as never }), { code: 'invalid_option' })
})
