// Tests the order of fsync calls when a file is replaced and when directories are created.
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { makeDirectory, writeDurably } from '../../../src/storage/durable-file.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** Calls `onSync` before every sync of a file or directory. */
async function watchSyncs(t: Test, directory: string, onSync: () => void): Promise<void> {
  const handle = await open(directory)
  const prototype: FileHandle = Object.getPrototypeOf(handle)
  await handle.close()
  const sync = prototype.sync
  t.intercept(prototype, 'sync', {
    value(this: FileHandle) {
      onSync()
      return sync.call(this)
    },
  })
}

t.test(
  'B123 a small file is synced before it replaces the old one, and its directory is synced afterward',
  async (t) => {
    const directory = temporaryDirectory(t)
    const path = join(directory, 'small')
    await writeDurably(path, 'old')
    const seen: string[] = []
    await watchSyncs(t, directory, () => seen.push(readFileSync(path, 'utf8')))
    await writeDurably(path, 'new')
    t.same(seen, ['old', 'new'])
  },
)

t.test('B123 the parent of every new directory is synced', async (t) => {
  const directory = temporaryDirectory(t)
  mkdirSync(join(directory, 'a'))
  let syncs = 0
  await watchSyncs(t, directory, () => syncs++)
  await makeDirectory(join(directory, 'a/b/c'))
  t.ok(existsSync(join(directory, 'a/b/c')))
  t.equal(syncs, 2, 'c in b, and b in a')
})
