// Tests receiving a snapshot, including rejecting one that does not match its checkpoint.
import t from 'tap'
import { encodeRecord } from '../../../src/codec/record.ts'
import { asClusterId, asDigest } from '../../../src/base/ids.ts'
import { toRecords } from '../../../src/lockfsm/state/records.ts'
import type { Checkpoint, RecordBytes } from '../../../src/storage/state-store.ts'
import { checkpointOf, hold, lockTable, textOf } from '../lock-tables.ts'
import { Bench, n3, records, table, whole } from './snapshot-receiver-bench.ts'

t.test('a snapshot is recorded in the log, written and verified, and then the core decides', async (t) => {
  const bench = new Bench()
  bench.offer()
  t.same(bench.takeReplies(), [], 'not before the install is recorded in the log')
  bench.settle()
  t.same(bench.takeReplies(), ['n2: taken 1/0'])
  const { index, term, time, chain } = whole
  t.same(bench.marks, [{ index, term, time, chain, generation: 1 }])
  bench.chunk(1, records.slice(0, 3))
  bench.chunk(2, records.slice(3))
  t.same(bench.takeReplies(), [], 'not before the disk has them')
  bench.settle()
  t.same(bench.takeReplies(), ['n2: taken 1/1', 'n2: taken 1/2'])
  bench.end(2)
  bench.settle()
  t.same(bench.takeReplies(), [])
  const [received] = bench.received
  t.match(received, { checkpoint: whole, senderTerm: 3 })
  t.equal(received === undefined ? '' : textOf(received.loaded.lock), textOf(table))
  t.match(received?.loaded.digestBuilder, { digest: whole.digest, records: whole.records })
  t.equal(bench.state.stored.checkpoint, null, 'the old state stays current until the core has decided')

  bench.receiver.decided(true)
  t.same(bench.takeReplies(), [])
  bench.receiver.durable()
  t.same(bench.takeReplies(), ['n2: installed 1/0'])
  t.equal(bench.receiver.installed, 1)
  t.equal(bench.receiver.isBusy, false)
})

t.test('a snapshot that the core does not need is discarded, and the sender continues after it', async (t) => {
  const bench = new Bench()
  bench.takeIn(records, whole)
  bench.takeReplies()
  bench.receiver.decided(false)
  t.same(bench.takeReplies(), ['n2: installed 1/0'])
  t.equal(bench.receiver.isBusy, true, 'until everything is removed')
  bench.settle()
  t.equal(bench.marks.at(-1), null)
  t.equal(bench.receiver.isBusy, false)
  t.equal(bench.receiver.installed, 0)
})

t.test('a snapshot of another cluster, or one without anything new, is not accepted', async (t) => {
  const bench = new Bench()
  bench.offer({ clusterId: asClusterId('other') })
  t.same(bench.takeReplies(), ['n2: refused 1/0'])
  bench.commitIndex = 99
  bench.offer()
  t.same(bench.takeReplies(), ['n2: installed 1/0'])
  bench.settle()
  t.same(bench.marks, [])
})

t.test('chunks that are missing, repeated or arrive after the end abort the transfer', async (t) => {
  for (const numbers of [[2], [1, 3], [1, 1], [0]]) {
    const bench = new Bench()
    bench.offer()
    bench.settle()
    for (const number of numbers) bench.chunk(number, [])
    t.same(bench.takeReplies().at(-1), 'n2: refused 1/0', numbers.join())
    bench.settle()
    t.equal(bench.marks.at(-1), null)
    t.same(bench.received, [])
  }
  const bench = new Bench()
  bench.offer()
  bench.settle()
  bench.chunk(1, records)
  bench.end(1)
  bench.chunk(2, [])
  bench.settle()
  t.same(bench.takeReplies().slice(-1), ['n2: refused 1/0'])
  t.same(bench.received, [], 'even if the rest was right')
  t.same(bench.failed, [])
})

t.test('a snapshot with a wrong digest or a wrong number of chunks or records is refused', async (t) => {
  const lies: Partial<Checkpoint>[] = [
    { records: whole.records + 1 },
    { records: 0 },
    { digest: asDigest(whole.digest === 0 ? 1 : whole.digest - 1) },
  ]
  for (const lie of lies) {
    const bench = new Bench()
    bench.takeIn(records, { ...whole, ...lie })
    t.same(bench.takeReplies().at(-1), 'n2: refused 1/0')
    t.same([bench.received, bench.failed], [[], []])
    t.equal(bench.marks.at(-1), null)
  }
  const bench = new Bench()
  bench.offer()
  bench.settle()
  bench.chunk(1, records)
  bench.end(2)
  t.same(bench.takeReplies().at(-1), 'n2: refused 1/0', 'the sender claims to have sent two chunks')
})

t.test('a snapshot is rejected if the records read back from disk differ from those received', async (t) => {
  const bench = new Bench()
  bench.verdict = 'mismatch'
  bench.takeIn(records, whole)
  t.same(bench.takeReplies().at(-1), 'n2: refused 1/0')
  t.same([bench.received, bench.failed], [[], []])
})

t.test('invalid records abort the transfer, but not the process', async (t) => {
  for (const damaged of [
    { key: new Uint8Array([99]), value: new Uint8Array(0) },
    { key: new Uint8Array(0), value: new Uint8Array(0) },
    { key: new Uint8Array([1]), value: new Uint8Array([0xc1]) },
  ]) {
    const bench = new Bench()
    bench.offer()
    bench.settle()
    bench.chunk(1, [...records, damaged])
    t.same(bench.takeReplies().at(-1), 'n2: refused 1/0')
    t.same(bench.failed, [])
  }
})

t.test('records that contradict each other abort the transfer, even if count and digest are right', async (t) => {
  const another = lockTable(5)
  hold(another, 'lock-6')
  const [grant] = [...toRecords(another)].filter((record) => record.kind === 'request' && record.lock === 'lock-6')
  if (grant?.kind !== 'request') throw new Error('the lock is not held')
  const [first] = [...toRecords(table)].filter((record) => record.kind === 'request')
  if (first?.kind !== 'request') throw new Error('the lock is not held')
  const contradictory: Readonly<Record<string, readonly RecordBytes[]>> = {
    'two holders of a lock': [...records, encodeRecord({ ...grant, lock: first.lock })],
    'a request of a missing session': records.filter(({ key }) => key[0] !== 3),
    'no counters': records.filter(({ key }) => key[0] !== 1),
    nothing: [],
  }
  for (const [what, sent] of Object.entries(contradictory)) {
    const bench = new Bench()
    bench.takeIn(sent, checkpointOf(sent))
    t.same(bench.takeReplies().at(-1), 'n2: refused 1/0', what)
    t.same([bench.received, bench.failed], [[], []], what)
    bench.settle()
    t.equal(bench.receiver.isBusy, false, what)
  }
})

t.test('after an aborted transfer the next one begins under another generation', async (t) => {
  const bench = new Bench()
  bench.takeIn(records.slice(1), whole)
  bench.takeReplies()
  bench.takeIn(records, whole, 2)
  t.same(bench.takeReplies(), ['n2: taken 2/0', 'n2: taken 2/1'])
  t.equal(bench.received.length, 1)
  t.same(
    bench.marks.map((mark) => mark?.generation ?? null),
    [1, null, 2],
  )
})

t.test('no transfer begins while an aborted one is being removed', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.settle()
  bench.chunk(7, [])
  bench.takeReplies()
  bench.offer({ transfer: 2 })
  t.same(bench.takeReplies(), ['n2: refused 2/0'])
  bench.settle()
  bench.offer({ transfer: 3 })
  bench.settle()
  t.same(bench.takeReplies(), ['n2: taken 3/0'])
})

t.test('a newer offer aborts a transfer that is under way, but not one that has arrived completely', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.offer({ transfer: 2, from: n3 })
  t.same(bench.takeReplies(), ['n3: refused 2/0'], 'the record of the install is being written')
  bench.settle()
  bench.offer({ transfer: 3, from: n3 })
  t.same(
    bench.takeReplies(),
    ['n2: taken 1/0', 'n2: refused 1/0', 'n3: refused 3/0'],
    'the old transfer is removed first',
  )
  bench.settle()
  bench.offer({ transfer: 4, from: n3 })
  bench.settle()
  t.same(bench.takeReplies(), ['n3: taken 4/0'])
  bench.chunk(1, records, { transfer: 4, from: n3 })
  bench.end(1, { transfer: 4, from: n3 })
  bench.offer({ transfer: 5 })
  bench.settle()
  t.same(bench.takeReplies(), ['n2: refused 5/0', 'n3: taken 4/1'])
  t.equal(bench.received.length, 1)
})

t.test('frames of another transfer, or from another member, are ignored', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.chunk(1, records)
  bench.settle()
  bench.takeReplies()
  bench.chunk(1, records, { transfer: 9 })
  bench.chunk(1, records, { from: n3 })
  bench.end(0, { transfer: 9 })
  bench.settle()
  t.same(bench.takeReplies(), [])
  bench.chunk(1, records)
  bench.end(1)
  bench.end(1)
  bench.settle()
  t.same(bench.takeReplies(), ['n2: taken 1/1'])
  t.equal(bench.received.length, 1, 'a repeated end counts once')
})

t.test('a crash at any moment before the core decides leaves the old state', async (t) => {
  for (let steps = 0; steps < 5; steps++) {
    const bench = new Bench()
    const acts = [
      () => bench.offer(),
      () => bench.settle(),
      () => bench.chunk(1, records),
      () => bench.end(1),
      () => bench.settle(),
    ]
    for (const act of acts.slice(0, steps + 1)) act()
    bench.disk.crash()
    t.same(bench.disk.openState().stored, { generation: 0, checkpoint: null })
  }
})

t.test('after a stop the receiver neither uses the disks nor replies', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.receiver.stop()
  bench.settle()
  t.same(bench.takeReplies(), [])
  bench.offer({ transfer: 2 })
  bench.settle()
  t.same(bench.takeReplies(), [])
  t.equal(bench.marks.length, 1)
})

t.test('a failed write ends the process', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.settle()
  bench.disk.failNextWrite(new Error('no space'))
  bench.chunk(1, records)
  bench.settle()
  t.same(bench.failed, ['no space'])
  t.same(bench.takeReplies(), ['n2: taken 1/0'])
})
