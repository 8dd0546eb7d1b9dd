// Tests the owner and the group of a replaced file, which only root can set freely.
import t from 'tap'
import { chmodSync, chownSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { guardedReplace } from '../../../src/guard/index.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const skip = process.getuid?.() === 0 ? false : 'it must run as root'

t.test('a file that root replaces keeps its owner, who can still write it', { skip }, async (t) => {
  const uid = 1234
  const gid = 5678
  const folder = temporaryDirectory(t)
  chownSync(folder, uid, gid)
  chmodSync(folder, 0o750)
  const path = join(folder, 'file')
  writeFileSync(path, 'before')
  chmodSync(path, 0o600)
  chownSync(path, uid, gid)
  await guardedReplace({ path, token: 34 }, 'after')
  t.match(statSync(path), { uid, gid })
  t.equal(statSync(path).mode & 0o7777, 0o600)
  t.match(statSync(`${path}.fence`), { uid, gid })
  t.equal(statSync(`${path}.fence`).mode & 0o7777, 0o750)

  // Write as the owner, first with the same token, whose mark file belongs to root, then with a higher one.
  process.setegid?.(gid)
  process.seteuid?.(uid)
  try {
    await guardedReplace({ path, token: 34 }, 'by its owner')
    await guardedReplace({ path, token: 35 }, 'again')
  } finally {
    process.seteuid?.(0)
    process.setegid?.(0)
  }
  t.equal(readFileSync(path, 'utf8'), 'again')
  t.match(statSync(path), { uid, gid })
})

t.test('if the group of a file cannot be preserved, the new group gets no extra permissions', { skip }, async (t) => {
  const folder = temporaryDirectory(t)
  chownSync(folder, 1234, 1234)
  const path = join(folder, 'file')
  writeFileSync(path, 'before')
  chmodSync(path, 0o664)
  chownSync(path, 0, 0)
  const groups = process.getgroups?.() ?? []
  process.setgroups?.([])
  process.setegid?.(1234)
  process.seteuid?.(1234)
  try {
    await guardedReplace({ path, token: 34 }, 'after')
  } finally {
    process.seteuid?.(0)
    process.setegid?.(0)
    process.setgroups?.(groups)
  }
  t.match(statSync(path), { uid: 1234, gid: 1234 })
  t.equal(statSync(path).mode & 0o777, 0o644)
})
