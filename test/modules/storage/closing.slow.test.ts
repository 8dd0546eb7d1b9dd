// Closes a store while its background work is held at a gate, so that the close is certain to meet that work.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Level } from 'level'
import t from 'tap'
import type { Test } from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { openLevelStateStore } from '../../../src/storage/level-state-store.ts'
import { LogFiles } from '../../../src/storage/log-files.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { read, write } from './builders.ts'
import { copyOf } from './corrupt-files.ts'
import { interceptLevel } from './delayed-writes.ts'
import { append, journaledLog } from './journal-builders.ts'
import { load, someRules } from './state-builders.ts'

/** Entry 129 starts a transfer to LevelDB. It proceeds with `complete` once the store has begun to drain its journal. */
async function logWithHeldTransfer(t: Test, complete: (write: () => Promise<void>) => Promise<void>) {
  const { directory, store } = await journaledLog(t, 128)
  const oldJournal = readFileSync(join(directory, 'journal'))
  const drainBegun = new Promise<void>((resolve) => {
    const { drainJournal } = LogFiles.prototype
    t.capture(LogFiles.prototype, 'drainJournal', function (this: LogFiles, lastIndex) {
      resolve()
      return drainJournal.call(this, lastIndex)
    })
  })
  const laterWrites: Promise<void>[] = []
  let isHeld = false
  await interceptLevel(t, async (write) => {
    if (isHeld) {
      const writing = write()
      laterWrites.push(writing)
      return writing
    }
    isHeld = true
    await drainBegun
    await nextTurn()
    // A write that did not wait for the transfer overtakes it.
    await Promise.all(laterWrites)
    await complete(write)
  })
  await append(store, { from: 129, to: 131 })
  return { directory, store, oldJournal, laterWrites }
}

t.test('S3 after a close during a transfer, a copy with an old journal has every batch', async (t) => {
  const { directory, store, oldJournal } = await logWithHeldTransfer(t, (write) => write())
  await store.close()
  const copy = copyOf(directory, 'copy')
  writeFileSync(join(copy, 'journal'), oldJournal)
  const reopened = await openLevelLogStore(copy)
  await reopened.close()
  t.equal(reopened.stored.lastIndex, 131)
})

t.test('B120 a transfer that fails during the close is reported, and no write follows it', async (t) => {
  const { store, laterWrites } = await logWithHeldTransfer(t, () => Promise.reject(new Error('IO error: no space')))
  await t.rejects(store.close(), /no space/)
  t.equal(laterWrites.length, 0)
})

t.test('close waits for a read that has not reached LevelDB yet', async (t) => {
  const { store } = await journaledLog(t, 3)
  const events: string[] = []
  const original = LogFiles.prototype.read
  const { promise: gate, resolve: openGate } = Promise.withResolvers<void>()
  t.capture(LogFiles.prototype, 'read', async function (this: LogFiles, range) {
    await gate
    const found = await original.call(this, range)
    events.push('read')
    return found
  })
  t.capture(LogFiles.prototype, 'storeCounter', async () => void events.push('closing'))
  const reading = read(store, { from: 1, to: 3 })
  const closing = store.close()
  await nextTurn()
  openGate()
  await closing
  t.equal((await reading).length, 3)
  t.same(events, ['read', 'closing'])
})

t.test('close waits for the deletion of trimmed entries, and writes nothing if that fails', async (t) => {
  const { store } = await journaledLog(t, 3)
  let failDeletion = (): void => {}
  const deletion = new Promise<void>((_, reject) => (failDeletion = () => reject(new Error('IO error: no space'))))
  t.capture(Level.prototype, 'clear', () => deletion)
  await write(store, { trimTo: asIndex(2) })
  const counterWrites = t.capture(LogFiles.prototype, 'storeCounter', async () => {})
  const closing = store.close()
  await nextTurn()
  failDeletion()
  await closing
  t.equal(counterWrites().length, 0)
})

t.test('closed stores leave no file open', async (t) => {
  const useStores = async (): Promise<void> => {
    const { store } = await journaledLog(t, 3)
    await store.close()
    const state = await openLevelStateStore(join(temporaryDirectory(t), 'state'), { rules: someRules })
    await load(state)
    await state.close()
  }
  // The first use starts threads that keep descriptors of their own.
  await useStores()
  const descriptorCount = readdirSync('/dev/fd').length
  await useStores()
  t.equal(readdirSync('/dev/fd').length, descriptorCount)
})
