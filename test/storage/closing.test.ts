// Closes a log store while its background work is held at a gate, so that the close is certain to meet that work.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { openLevelLogStore } from '../../src/storage/level-log-store.ts'
import { LogFiles } from '../../src/storage/log-files.ts'
import { read } from './builders.ts'
import { copyOf } from './corrupt-files.ts'
import { interceptLevel } from './delayed-writes.ts'
import { append, journaledLog } from './journal-builders.ts'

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
  let openGate = (): void => {}
  const gate = new Promise<void>((resolve) => (openGate = resolve))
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
