// Power cuts and damage in a small journal in memory. journal.slow.test.ts tests the store with real files.
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { blockBytes, emptyJournal, JournalRing, readRecords, sectorBytes } from '../../../src/storage/journal-format.ts'
import { someMeta } from './builders.ts'
import { changedSectors, subsetsOf, torn } from './journal-builders.ts'

const fileBytes = 4 * blockBytes
const { diskId } = someMeta

function withRecord(file: Buffer, ring: JournalRing, batch: number, text: string): Buffer {
  const write = ring.place(batch, [Buffer.from(text)])
  assert(write !== null, 'the record fits')
  const after = Buffer.from(file)
  write.bytes.copy(after, write.offset)
  return after
}

function textsOf(file: Buffer, stored: number): string {
  return readRecords('the journal', file, diskId, stored).join()
}

/** A journal in its second round. LevelDB has three batches, and batches 4 and 5 are only here. */
function secondRound(): { file: Buffer; ring: JournalRing } {
  const ring = new JournalRing(fileBytes, diskId)
  let file = emptyJournal(fileBytes, diskId)
  for (let batch = 1; batch <= 5; batch++) {
    file = withRecord(file, ring, batch, `b${batch}`)
    if (batch === 3) ring.release(ring.end)
  }
  return { file, ring }
}

t.test('S3 every subset of the sectors of a write leaves the earlier batches, and its own only if whole', async (t) => {
  // The first length fills two sectors exactly, and the last one the block.
  for (const [length, dataSectors] of [
    [972, 2],
    [973, 3],
    [3900, 8],
  ] as const) {
    const { file: before, ring } = secondRound()
    const text = 'x'.repeat(length)
    const after = withRecord(before, ring, 6, text)
    const sectors = changedSectors(before, after)
    t.equal(sectors.length, 8)
    const wrong = subsetsOf(sectors).filter((subset) => {
      const isWhole = sectors.slice(0, dataSectors).every((at) => subset.includes(at))
      return textsOf(torn({ before, after }, subset), 3) !== (isWhole ? `b4,b5,${text}` : 'b4,b5')
    })
    t.same(wrong, [], `${length} bytes`)
  }
})

t.test('a record that LevelDB may lack is never overwritten, and a record does not wrap around', async (t) => {
  const { file, ring } = secondRound()
  t.equal(ring.place(6, [Buffer.alloc(2 * blockBytes)]), null, 'three blocks, of which two are free')
  const full = withRecord(file, ring, 6, 'x'.repeat(blockBytes))
  t.equal(ring.place(7, [Buffer.alloc(1)]), null)
  t.equal(readRecords('the journal', full, diskId, 3).length, 3)
  ring.release(ring.end)
  t.equal(ring.place(7, [Buffer.alloc(blockBytes)])?.offset, 0, 'one block was left at the end')
})

t.test('a batch that is missing before a later one is damage', async (t) => {
  const { file: before, ring } = secondRound()
  const between = withRecord(before, ring, 6, 'x'.repeat(1300))
  const after = withRecord(between, ring, 7, 'b7')
  const sixth = changedSectors(before, between)
  const seventh = changedSectors(between, after)
  const error = { name: 'DamagedError', message: /it holds batch 7, but batch 6 is lost/ }
  for (const lost of [...sixth.slice(0, 3).map((at) => [at]), sixth]) {
    const kept = sixth.filter((at) => !lost.includes(at))
    for (const at of seventh) t.throws(() => textsOf(torn({ before, after }, [...kept, at]), 3), error)
  }
  t.throws(() => textsOf(after, 2), /batch 3 is lost/, 'LevelDB has lost a batch')
})

t.test('a flipped bit in any byte of a sector, a zeroed sector and a misplaced sector are damage', async (t) => {
  const { file } = secondRound()
  const changes: ((copy: Buffer) => void)[] = []
  for (let at = 0; at < sectorBytes; at++)
    changes.push((copy) => copy.writeUInt8(copy.readUInt8(at) ^ (1 << (at % 8)), at))
  for (let at = 0; at < fileBytes; at += sectorBytes) {
    changes.push((copy) => copy.fill(0, at, at + sectorBytes))
    changes.push((copy) => file.copy(copy, (at + blockBytes) % fileBytes, at, at + sectorBytes))
  }
  const undetected = changes.filter((change) => {
    const copy = Buffer.from(file)
    change(copy)
    try {
      return textsOf(copy, 3) !== null
    } catch (error) {
      return !/wrong checksum or position/.test(String(error))
    }
  })
  t.equal(undetected.length, 0)
})
