// Tests a snapshot transfer whose sender goes silent, reconnects or sends duplicate frames.
import t from 'tap'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { textOf } from '../lock-tables.ts'
import { ReceiverHarness, n2, n3, records, table, whole } from './snapshot-receiver-harness.ts'

const silenceMs = 30_000

/** A host whose clock advances when it is read, so that work in slices needs many of them. */
class BusyHost extends ManualHost {
  override now(): number {
    return (this.time += 4)
  }
}

/** A receiver that has verified a complete snapshot and is loading it. */
function beingLoaded(): ReceiverHarness {
  const harness = new ReceiverHarness(new BusyHost())
  harness.offer()
  harness.settleDisk()
  // In reverse, so that loading has to sort them.
  harness.chunk(1, [...records].reverse())
  harness.end(1)
  harness.settleDisk()
  harness.takeReplies()
  return harness
}

t.test('a chunk that is repeated while the snapshot is being loaded is ignored', async (t) => {
  const harness = beingLoaded()
  harness.chunk(1, records)
  harness.settle()
  t.same(harness.takeReplies(), [])
  t.same(
    harness.received.map(({ loaded }) => textOf(loaded.table)),
    [textOf(table)],
  )
})

t.test('after a stop, a snapshot that was being loaded is not passed to the core', async (t) => {
  const harness = beingLoaded()
  harness.receiver.stop()
  harness.settle()
  t.equal(harness.received.length, 0)
})

t.test('an incomplete transfer is aborted after 30 s without a frame', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.settle()
  harness.host.pass(silenceMs - 1)
  harness.receiver.expire(harness.host.now())
  harness.chunk(1, records)
  harness.settle()
  harness.host.pass(silenceMs - 1)
  harness.receiver.expire(harness.host.now())
  t.equal(harness.takeReplies().at(-1), 'n2: taken 1/1')
  harness.host.pass(1)
  harness.receiver.expire(harness.host.now())
  t.equal(harness.takeReplies().at(-1), 'n2: refused 1/0')
  harness.settle()
  harness.receiveAll(records, whole, 2)
  harness.host.pass(2 * silenceMs)
  harness.receiver.expire(harness.host.now())
  t.equal(harness.takeReplies().includes('n2: refused 2/0'), false, 'the rest does not depend on the sender')
  t.equal(harness.receiver.isBusy, true)
})

t.test('H36 while a snapshot is being verified and loaded, the sender gets a reply every 5 s', async (t) => {
  const harness = new ReceiverHarness()
  harness.receiveAll(records, whole)
  harness.takeReplies()
  harness.receiver.expire(harness.host.now() + 4999)
  t.same(harness.takeReplies(), [])
  for (const ms of [5000, 9999, 10_000]) harness.receiver.expire(harness.host.now() + ms)
  t.same(harness.takeReplies(), ['n2: taken 1/1', 'n2: taken 1/1'])
})

t.test('a new link to the sender ends a transfer that has not arrived completely', async (t) => {
  const harness = new ReceiverHarness()
  harness.offer()
  harness.settle()
  harness.chunk(1, records)
  harness.settle()
  harness.receiver.linkChanged(n3)
  harness.settle()
  t.ok(harness.receiver.isBusy, 'a new link to another member changes nothing')
  harness.receiver.linkChanged(n2)
  harness.settle()
  t.notOk(harness.receiver.isBusy)
  t.equal(harness.marks.at(-1), null)
  harness.receiveAll(records, whole, 2)
  harness.receiver.linkChanged(n2)
  harness.settle()
  t.ok(harness.receiver.isBusy, 'a complete snapshot does not need its sender any more')
})
