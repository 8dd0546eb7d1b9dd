import { fc } from '../../../support/fast-check.ts'
import t from 'tap'
import {
  asClusterTime,
  asDiskId,
  asIndex,
  asWriteNumber,
  asNodeId,
  asProcessEpoch,
  asTerm,
  firstClusterVersion,
} from '../../../../src/base/ids.ts'
import { DiskWriter, mergeWrites } from '../../../../src/node/core/disk-writer.ts'
import type { Persist } from '../../../../src/raft/effect.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { LogBatch, LogStore } from '../../../../src/storage/log-store.ts'

const meta = {
  node: asNodeId('n1'),
  diskId: asDiskId('a'),
  epoch: asProcessEpoch(1),
  bootstrapped: true,
  voterSince: asIndex(0),
}

function entry(index: number, term: number): Entry {
  return { index: asIndex(index), term: asTerm(term), time: asClusterTime(0), payload: new Uint8Array(0) }
}

function write(writeNumber: number, part: Partial<Persist> = {}): Persist {
  return {
    kind: 'persist',
    writeNumber: asWriteNumber(writeNumber),
    hardState: null,
    truncateFrom: null,
    entries: [],
    trimTo: null,
    ...part,
  }
}

/** A disk that completes a write when the test says so. */
class Harness {
  readonly batches: LogBatch[] = []
  readonly durable: number[] = []
  readonly failed: string[] = []
  #done: ((error: Error | null) => void) | null = null
  readonly #store: LogStore = {
    stored: {
      meta,
      hardState: { currentTerm: asTerm(0), votedFor: null },
      firstIndex: asIndex(1),
      lastIndex: asIndex(0),
      lastTime: asClusterTime(0),
      start: { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) },
      spans: [],
      notes: [],
      installing: null,
      peers: [],
    },
    bytes: 0,
    version: firstClusterVersion,
    write: (batch, done) => {
      if (this.#done !== null) throw new Error('a second write while one is in flight')
      this.batches.push(batch)
      this.#done = done
    },
    read: () => {},
    chainAt: () => {},
    close: async () => {},
  }
  now = 0
  readonly writer = new DiskWriter(
    this.#store,
    {
      durable: (writeNumber) => this.durable.push(writeNumber),
      failed: (error) => this.failed.push(error.message),
    },
    () => this.now,
  )

  complete(error: Error | null = null): void {
    const done = this.#done
    this.#done = null
    done?.(error)
  }
}

t.test('writes that queue up while one is in flight are merged into the next', async (t) => {
  const harness = new Harness()
  harness.writer.persist(write(1, { entries: [entry(1, 1)] }))
  harness.writer.start()
  harness.writer.persist(write(2, { entries: [entry(2, 1)] }))
  harness.writer.start()
  harness.writer.persist(write(3, { entries: [entry(3, 1)] }))
  harness.writer.start()
  t.equal(harness.batches.length, 1)
  t.same(harness.durable, [], 'nothing is durable before the disk says so')
  harness.complete()
  t.same(harness.durable, [1])
  t.equal(harness.batches.length, 2)
  t.same(
    harness.batches[1]?.entries.map(({ index }) => index),
    [2, 3],
  )
  t.equal(harness.writer.busy, true)
  harness.complete()
  t.same(harness.durable, [1, 3], 'the last one confirms all before it')
  t.equal(harness.writer.busy, false)
})

t.test('write latency is recorded on completion, and the elapsed time is visible while in flight', async (t) => {
  const harness = new Harness()
  t.equal(harness.writer.underWayMs, 0)
  harness.writer.persist(write(1))
  harness.writer.start()
  harness.now = 600
  t.equal(harness.writer.underWayMs, 600)
  t.equal(harness.writer.latency.sumS, 0)
  harness.complete()
  t.equal(harness.writer.underWayMs, 0)
  t.equal(harness.writer.latency.sumS, 0.6)
})

t.test('a write waits for start, so that a turn causes only one', async (t) => {
  const harness = new Harness()
  harness.writer.persist(write(1))
  t.equal(harness.batches.length, 0)
  harness.writer.start()
  harness.writer.start()
  t.equal(harness.batches.length, 1)
  harness.complete()
  harness.writer.start()
  t.equal(harness.batches.length, 1, 'there is nothing to write')
})

t.test('the meta record is stored with the next write, and its caller is called back', async (t) => {
  const harness = new Harness()
  let stored = 0
  harness.writer.persist(write(1))
  harness.writer.store({ meta }, () => stored++)
  t.same(harness.batches[0]?.meta, meta)
  t.equal(stored, 0)
  harness.complete()
  t.equal(stored, 1)
  t.same(harness.durable, [1])
  harness.writer.persist(write(2))
  harness.writer.start()
  t.equal(harness.batches[1]?.meta, null, 'only once')
})

t.test('a failed write is reported, and nothing is written or reported after it', async (t) => {
  const harness = new Harness()
  harness.writer.persist(write(1))
  harness.writer.start()
  harness.writer.persist(write(2))
  harness.complete(new Error('no space'))
  t.same(harness.failed, ['no space'])
  t.same(harness.durable, [])
  harness.writer.start()
  t.equal(harness.batches.length, 1)
})

t.test('after a stop no write begins and none is reported', async (t) => {
  const harness = new Harness()
  harness.writer.persist(write(1))
  harness.writer.start()
  harness.writer.persist(write(2))
  harness.writer.stop()
  harness.complete()
  harness.writer.start()
  t.equal(harness.batches.length, 1, 'the disk may be closed by now')
  t.same(harness.durable, [])
})

/** A reference model of the log and hard state, to which writes are applied one by one. */
interface LogModel {
  terms: number[]
  hardState: Persist['hardState']
}

function applyToModel(
  { terms, hardState }: LogModel,
  { truncateFrom, entries, hardState: changed }: Pick<LogBatch, 'hardState' | 'truncateFrom' | 'entries'>,
): LogModel {
  const kept = truncateFrom === null ? terms : terms.slice(0, truncateFrom - 1)
  for (const [position, { index }] of entries.entries()) {
    if (index !== kept.length + 1 + position) throw new Error(`entry ${index} after ${kept.length + position}`)
  }
  return { terms: [...kept, ...entries.map(({ term }) => term)], hardState: changed ?? hardState }
}

/** Writes as the core makes them: each appends, replaces a tail, or stores a hard state. */
const writesArbitrary = fc
  .record({
    before: fc.nat(6),
    steps: fc.array(
      fc.record({ count: fc.nat(3), dropped: fc.nat(8), replaces: fc.boolean(), hardState: fc.boolean() }),
      { maxLength: 8 },
    ),
  })
  .map(({ before, steps }) => {
    const writes: Persist[] = []
    let length = before
    for (const [position, { count, dropped, replaces, hardState }] of steps.entries()) {
      const writeNumber = position + 1
      const term = position + 2
      if (hardState) {
        const changed = { currentTerm: asTerm(term), votedFor: null }
        writes.push(write(writeNumber, { hardState: changed }))
        continue
      }
      const keep = replaces ? Math.max(0, length - 1 - dropped) : length
      const entries = Array.from({ length: count + 1 }, (_, offset) => entry(keep + 1 + offset, term))
      const truncates = replaces && keep < length
      writes.push(write(writeNumber, { truncateFrom: truncates ? asIndex(keep + 1) : null, entries }))
      length = keep + entries.length
    }
    return { before, writes }
  })

t.test('H29 a merged write does the same as its parts one after the other', async (t) => {
  await fc.assert(
    fc.property(writesArbitrary, ({ before, writes }) => {
      const start: LogModel = { terms: Array.from({ length: before }, () => 1), hardState: null }
      let oneByOne = start
      for (const part of writes) oneByOne = applyToModel(oneByOne, part)
      const merged = mergeWrites(writes)
      const atOnce = applyToModel(start, merged)
      if (JSON.stringify(oneByOne) !== JSON.stringify(atOnce)) {
        throw new Error(`one by one ${JSON.stringify(oneByOne)}, merged ${JSON.stringify(atOnce)}`)
      }
      const written = merged.entries.map(({ index }) => index)
      if (new Set(written).size !== written.length) throw new Error('a replaced entry was written, too')
    }),
    { numRuns: 2000 },
  )
  t.pass()
})

const position = { index: asIndex(50), term: asTerm(3), time: asClusterTime(0), chain: 'c', generation: 2 }

/** Begins a snapshot install, whose steps go to `log`. */
function install(harness: Harness, writeNumber: number | null, log: string[]): { prepared(error?: Error): void } {
  let prepared: ((error: Error | null) => void) | null = null
  harness.writer.install({
    writeNumber: writeNumber === null ? null : asWriteNumber(writeNumber),
    installed: { start: position, keepsTail: true, version: firstClusterVersion },
    prepare: (done) => {
      log.push('prepare')
      prepared = done
    },
    durable: () => log.push(`durable, after ${harness.durable.length} ios`),
  })
  return { prepared: (error) => prepared?.(error ?? null) }
}

t.test('H30 an install is a barrier: earlier writes are durable before it, and later ones wait', async (t) => {
  const harness = new Harness()
  const log: string[] = []
  harness.writer.persist(write(1, { entries: [entry(51, 3)] }))
  const { prepared } = install(harness, 2, log)
  harness.writer.persist(write(3, { entries: [entry(52, 3)] }))
  harness.writer.start()
  t.same(
    harness.batches.map(({ entries, installed }) => [entries.map(({ index }) => index), installed]),
    [[[51], null]],
  )
  t.same(log, [], 'the state is not touched before earlier writes are durable')
  harness.complete()
  t.same(log, ['prepare'])
  harness.writer.start()
  t.equal(harness.batches.length, 1, 'and the log is not touched before the state is flipped')
  t.equal(harness.writer.busy, true)
  prepared()
  t.match(harness.batches[1], {
    installed: { start: position, keepsTail: true, version: firstClusterVersion },
    entries: { length: 0 },
    hardState: null,
    trimTo: null,
  })
  t.same(harness.durable, [1])
  harness.complete()
  t.same(log, ['prepare', 'durable, after 1 ios'], 'and then its io')
  t.same(harness.durable, [1, 2])
  t.same(
    harness.batches[2]?.entries.map(({ index }) => index),
    [52],
  )
  harness.complete()
  t.same(harness.durable, [1, 2, 3])
})

t.test('an install that the core does not wait for confirms no write', async (t) => {
  const harness = new Harness()
  const log: string[] = []
  const { prepared } = install(harness, null, log)
  harness.writer.start()
  prepared()
  harness.complete()
  t.same(log, ['prepare', 'durable, after 0 ios'])
  t.same(harness.durable, [])
})

t.test('an install does not reach the log if its preparation fails or the node stops meanwhile', async (t) => {
  const failing = new Harness()
  const first = install(failing, 1, [])
  failing.writer.start()
  first.prepared(new Error('no space'))
  t.same([failing.failed, failing.batches.length], [['no space'], 0])
  failing.writer.start()
  t.equal(failing.batches.length, 0, 'and nothing after it does')

  const stopping = new Harness()
  const second = install(stopping, 1, [])
  stopping.writer.start()
  stopping.writer.stop()
  second.prepared()
  t.same([stopping.failed, stopping.batches.length], [[], 0])
})

t.test('records are stored with the next write, and begin one at once if none is in flight', async (t) => {
  const harness = new Harness()
  const log: string[] = []
  harness.writer.store({ installing: position }, () => log.push('marked'))
  t.equal(harness.batches.length, 1, 'at once')
  t.same(harness.batches[0]?.installing, position)
  t.equal(harness.batches[0]?.meta, null)
  harness.writer.store({ meta }, () => log.push('meta'))
  harness.writer.store({ installing: null }, () => log.push('unmarked'))
  t.equal(harness.batches.length, 1, 'one write at a time')
  harness.complete()
  t.same(log, ['marked'])
  t.match(harness.batches[1], { meta, installing: null })
  harness.complete()
  t.same(log, ['marked', 'meta', 'unmarked'], 'in the order of the calls')
  harness.writer.persist(write(1))
  harness.writer.start()
  t.equal('installing' in (harness.batches[2] ?? {}), false, 'without a value, the stored one does not change')
})

t.test(
  'if a record is set twice before it is written, the later value is stored, and both callers are called back',
  async (t) => {
    const harness = new Harness()
    const log: string[] = []
    harness.writer.persist(write(1))
    harness.writer.start()
    harness.writer.store({ installing: position }, () => log.push('first'))
    harness.writer.store({ installing: { ...position, generation: 3 } }, () => log.push('second'))
    harness.complete()
    t.equal(harness.batches[1]?.installing?.generation, 3)
    harness.complete()
    t.same(log, ['first', 'second'])
  },
)

t.test('peer histories are stored with the next write, but do not cause one', async (t) => {
  const harness = new Harness()
  const peer = { node: asNodeId('n2'), diskId: asDiskId('b'), epoch: asProcessEpoch(2) }
  const peers = [{ ...peer, ackTerm: asTerm(1), ackIndex: asIndex(7), ackEpoch: asProcessEpoch(2) }]
  let changed: typeof peers | null = peers
  harness.writer.takePeers = () => {
    const taken = changed
    changed = null
    return taken
  }
  harness.writer.start()
  t.equal(harness.batches.length, 0)
  harness.writer.persist(write(1))
  harness.writer.start()
  t.same(harness.batches[0]?.peers, peers)
  harness.complete()
  harness.writer.persist(write(2))
  harness.writer.start()
  t.equal(harness.batches[1]?.peers, null)
})

t.test('of several trims in one write, the highest index wins', async (t) => {
  const harness = new Harness()
  harness.writer.persist(write(1, { trimTo: asIndex(10) }))
  harness.writer.persist(write(2, { trimTo: asIndex(20), entries: [entry(31, 1)] }))
  harness.writer.persist(write(3, { truncateFrom: asIndex(31), entries: [entry(31, 2)] }))
  harness.writer.start()
  t.match(harness.batches[0], { trimTo: 20, entries: [{ index: 31, term: 2 }] })
  t.throws(
    () => mergeWrites([write(1, { trimTo: asIndex(30) }), write(2, { truncateFrom: asIndex(30) })]),
    { name: 'AssertionFailure' },
    'trimmed entries are committed, so they are never replaced',
  )
})
