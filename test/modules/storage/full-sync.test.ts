// On macOS, only a sync by Node.js itself flushes the drive's cache. The test looks at the calls, because only a power
// failure would show that one is missing.
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { fillLog } from './corrupt-files.ts'
import { append, journaledLog } from './journal-builders.ts'

for (const [platform, syncsPerWrite] of Object.entries({ darwin: 1, linux: 0 }))
  t.test(`on ${platform}, a write to LevelDB or the journal takes ${syncsPerWrite} further syncs`, async (t) => {
    const directory = temporaryDirectory(t)
    const plain = await openLevelLogStore(join(directory, 'log'))
    await fillLog(plain, { from: 1, to: 2 })
    const { store: journaled } = await journaledLog(t, 3)
    await using handle = await open(directory)
    const prototype: FileHandle = Object.getPrototypeOf(handle)
    const syncs = t.capture(prototype, 'sync', prototype.sync)
    t.intercept(process, 'platform', { value: platform })
    await fillLog(plain, { from: 3, to: 3 })
    t.equal(syncs().length, syncsPerWrite, 'LevelDB')
    await append(journaled, { from: 4, to: 4 })
    t.equal(syncs().length, syncsPerWrite, 'the journal')
    await Promise.all([plain.close(), journaled.close()])
  })
