// Tests receiving a snapshot, including rejecting one that does not match its checkpoint.
import t from 'tap'
import { encodeRecord } from '../../../../src/codec/record.ts'
import { asClusterId, asDigest } from '../../../../src/base/ids.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import type { RecordBytes } from '../../../../src/codec/record.ts'
import type { Checkpoint } from '../../../../src/codec/checkpoint.ts'
import { checkpointOf, hold, lockTable, textOf } from '../lock-tables.ts'
import { ReceiverHarness, n2, n3, records, table, whole } from './snapshot-receiver-harness.ts'

t.test('a snapshot is recorded in the log, written and verified, and then the core decides', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  t.same(harness.takeReplies(), [], 'not before the install is recorded in the log')
  harness.settle()
  t.same(harness.takeReplies(), ['n2: taken 1/0'])
  const { index, term, time, chain } = whole
  t.same(harness.marks, [{ index, term, time, chain, generation: 1 }])
  harness.chunk(1, records.slice(0, 3))
  harness.chunk(2, records.slice(3))
  t.same(harness.takeReplies(), [], 'not before the disk has them')
  harness.settle()
  t.same(harness.takeReplies(), ['n2: taken 1/1', 'n2: taken 1/2'])
  harness.end(2)
  harness.settle()
  t.same(harness.takeReplies(), [])
  const [received] = harness.received
  t.match(received, { checkpoint: whole, senderTerm: 3 })
  t.equal(received === undefined ? '' : textOf(received.loaded.table), textOf(table))
  t.match(received?.loaded.digestBuilder, { digest: whole.digest, records: whole.records })
  t.equal(harness.state.stored.checkpoint, null, 'the old state stays current until the core has decided')

  harness.receiver.decided(true)
  t.same(harness.takeReplies(), [])
  harness.receiver.durable()
  t.same(harness.takeReplies(), ['n2: installed 1/0'])
  t.equal(harness.receiver.installed, 1)
  t.equal(harness.receiver.isBusy, false)
})

t.test('a snapshot that the core does not need is discarded, and the sender continues after it', async (t) => {
  const harness = new ReceiverHarness()
  harness.receiveAll(records, whole)
  harness.takeReplies()
  harness.receiver.decided(false)
  t.same(harness.takeReplies(), ['n2: installed 1/0'])
  t.equal(harness.receiver.isBusy, true, 'until everything is removed')
  harness.settle()
  t.equal(harness.marks.at(-1), null)
  t.equal(harness.receiver.isBusy, false)
  t.equal(harness.receiver.installed, 0)
})

t.test('the host expects the records of a snapshot until they are loaded or the transfer is aborted', async (t) => {
  const aborted = new ReceiverHarness()
  aborted.offer()
  aborted.settle()
  t.equal(aborted.host.expectedRecords, whole.records)
  aborted.receiver.linkChanged(n2)
  t.equal(aborted.host.expectedRecords, 0)

  const loaded = new ReceiverHarness()
  loaded.receiveAll(records, whole)
  t.equal(loaded.host.expectedRecords, 0)
})

t.test('a snapshot of another cluster, or one without anything new, is not accepted', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer({ clusterId: asClusterId('other') })
  t.same(harness.takeReplies(), ['n2: refused 1/0'])
  harness.commitIndex = 99
  harness.offer()
  t.same(harness.takeReplies(), ['n2: installed 1/0'])
  harness.settle()
  t.same(harness.marks, [])
})

t.test('chunks that are missing or repeated abort the transfer', async (t) => {
  for (const numbers of [[2], [1, 3], [1, 1], [0]]) {
    const harness = new ReceiverHarness()
    harness.offer()
    harness.settle()
    for (const number of numbers) harness.chunk(number, [])
    t.same(harness.takeReplies().at(-1), 'n2: refused 1/0', numbers.join())
    harness.settle()
    t.equal(harness.marks.at(-1), null)
    t.same(harness.received, [])
  }
})

t.test('no frame or link change discards a snapshot that is being installed', async (t) => {
  const harness = new ReceiverHarness()
  harness.receiveAll(records, whole)
  harness.receiver.decided(true)
  harness.takeReplies()
  for (const number of [1, 2]) {
    harness.chunk(number, records)
    harness.end(number)
  }
  harness.receiver.linkChanged(n2)
  harness.offer({ transfer: 2 })
  harness.received[0]?.install.flip(() => harness.receiver.durable())
  harness.settle()
  t.same(harness.takeReplies(), ['n2: refused 2/0', 'n2: installed 1/0'])
  t.same(harness.state.stored.checkpoint, whole)
})

t.test('a snapshot with a wrong digest or a wrong number of chunks or records is refused', async (t) => {
  const mismatches: Partial<Checkpoint>[] = [
    { records: whole.records + 1 },
    { records: 0 },
    { digest: asDigest(whole.digest === 0 ? 1 : whole.digest - 1) },
  ]
  for (const mismatch of mismatches) {
    const harness = new ReceiverHarness()
    harness.receiveAll(records, { ...whole, ...mismatch })
    t.same(harness.takeReplies().at(-1), 'n2: refused 1/0')
    t.same([harness.received, harness.failed], [[], []])
    t.equal(harness.marks.at(-1), null)
  }
  const harness = new ReceiverHarness()
  harness.offer()
  harness.settle()
  harness.chunk(1, records)
  harness.end(2)
  t.same(harness.takeReplies().at(-1), 'n2: refused 1/0', 'the sender claims to have sent two chunks')
})

t.test('a snapshot is rejected if the records read back from disk differ from those received', async (t) => {
  const harness = new ReceiverHarness()
  harness.verdict = 'mismatch'
  harness.receiveAll(records, whole)
  t.same(harness.takeReplies().at(-1), 'n2: refused 1/0')
  t.same([harness.received, harness.failed], [[], []])
})

t.test('invalid records abort the transfer, but not the process', async (t) => {
  for (const damaged of [
    { key: new Uint8Array([99]), value: new Uint8Array(0) },
    { key: new Uint8Array(0), value: new Uint8Array(0) },
    { key: new Uint8Array([1]), value: new Uint8Array([0xc1]) },
  ]) {
    const harness = new ReceiverHarness()
    harness.offer()
    harness.settle()
    harness.chunk(1, [...records, damaged])
    t.same(harness.takeReplies().at(-1), 'n2: refused 1/0')
    t.same(harness.failed, [])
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
    const harness = new ReceiverHarness()
    harness.receiveAll(sent, checkpointOf(sent))
    t.same(harness.takeReplies().at(-1), 'n2: refused 1/0', what)
    t.same([harness.received, harness.failed], [[], []], what)
    harness.settle()
    t.equal(harness.receiver.isBusy, false, what)
  }
})

t.test('after an aborted transfer the next one begins under another generation', async (t) => {
  const harness = new ReceiverHarness()
  harness.receiveAll(records.slice(1), whole)
  harness.takeReplies()
  harness.receiveAll(records, whole, 2)
  t.same(harness.takeReplies(), ['n2: taken 2/0', 'n2: taken 2/1'])
  t.equal(harness.received.length, 1)
  t.same(
    harness.marks.map((mark) => mark?.generation ?? null),
    [1, null, 2],
  )
})

t.test('no transfer begins while an aborted one is being removed', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.settle()
  harness.chunk(7, [])
  harness.takeReplies()
  harness.offer({ transfer: 2 })
  t.same(harness.takeReplies(), ['n2: refused 2/0'])
  harness.settle()
  harness.offer({ transfer: 3 })
  harness.settle()
  t.same(harness.takeReplies(), ['n2: taken 3/0'])
})

t.test('a newer offer aborts a transfer that is under way, but not one that has arrived completely', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.offer({ transfer: 2, from: n3 })
  t.same(harness.takeReplies(), ['n3: refused 2/0'], 'the record of the install is being written')
  harness.settle()
  harness.offer({ transfer: 3, from: n3 })
  t.same(
    harness.takeReplies(),
    ['n2: taken 1/0', 'n2: refused 1/0', 'n3: refused 3/0'],
    'the old transfer is removed first',
  )
  harness.settle()
  harness.offer({ transfer: 4, from: n3 })
  harness.settle()
  t.same(harness.takeReplies(), ['n3: taken 4/0'])
  harness.chunk(1, records, { transfer: 4, from: n3 })
  harness.end(1, { transfer: 4, from: n3 })
  harness.offer({ transfer: 5 })
  harness.settle()
  t.same(harness.takeReplies(), ['n2: refused 5/0', 'n3: taken 4/1'])
  t.equal(harness.received.length, 1)
})

t.test('frames of another transfer, or from another member, are ignored', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.chunk(1, records)
  harness.settle()
  harness.takeReplies()
  harness.chunk(1, records, { transfer: 9 })
  harness.chunk(1, records, { from: n3 })
  harness.end(0, { transfer: 9 })
  harness.settle()
  t.same(harness.takeReplies(), [])
  harness.chunk(1, records)
  harness.end(1)
  harness.end(1)
  harness.settle()
  t.same(harness.takeReplies(), ['n2: taken 1/1'])
  t.equal(harness.received.length, 1, 'a repeated end counts once')
})

t.test('a crash at any moment before the core decides leaves the old state', async (t) => {
  for (let steps = 0; steps < 5; steps++) {
    const harness = new ReceiverHarness()
    const actions = [
      () => harness.offer(),
      () => harness.settle(),
      () => harness.chunk(1, records),
      () => harness.end(1),
      () => harness.settle(),
    ]
    for (const action of actions.slice(0, steps + 1)) action()
    harness.disk.crash()
    t.same(harness.disk.openState().stored, { generation: 0, checkpoint: null })
  }
})

t.test('after a stop the receiver neither uses the disks nor replies', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.receiver.stop()
  harness.settle()
  t.same(harness.takeReplies(), [])
  harness.offer({ transfer: 2 })
  harness.settle()
  t.same(harness.takeReplies(), [])
  t.equal(harness.marks.length, 1)
})

t.test('a failed write ends the process', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.settle()
  harness.disk.failNextWrite(new Error('no space'))
  harness.chunk(1, records)
  harness.settle()
  t.same(harness.failed, ['no space'])
  t.same(harness.takeReplies(), ['n2: taken 1/0'])
})
