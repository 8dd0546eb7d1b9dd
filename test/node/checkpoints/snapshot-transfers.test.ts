// Tests a snapshot transfer whose sender goes silent, reconnects or sends duplicate frames.
import t from 'tap'
import { ManualHost } from '../../support/node/manual-host.ts'
import { Bench, n2, n3, records, whole } from './snapshot-receiver-bench.ts'

const silenceMs = 30_000

/** A host whose clock advances when it is read, so that work in slices needs many of them. */
class BusyHost extends ManualHost {
  override now(): number {
    return (this.time += 4)
  }
}

/** A receiver that has verified a complete snapshot and is loading it. */
function beingLoaded(): Bench {
  const bench = new Bench(new BusyHost())
  bench.offer()
  bench.settleDisk()
  // In reverse, so that loading has to sort them.
  bench.chunk(1, [...records].reverse())
  bench.end(1)
  bench.settleDisk()
  bench.takeReplies()
  return bench
}

t.test('a chunk that is repeated after the end aborts the transfer, even while its records are loaded', async (t) => {
  const innocent = beingLoaded()
  innocent.settle()
  t.equal(innocent.received.length, 1)
  const bench = beingLoaded()
  bench.chunk(1, records)
  bench.settle()
  t.same(bench.takeReplies(), ['n2: refused 1/0'])
  t.equal(bench.received.length, 0, 'none of it is passed to the core')
  t.equal(bench.marks.at(-1), null)
})

t.test('after a stop, a snapshot that was being loaded is not passed to the core', async (t) => {
  const bench = beingLoaded()
  bench.receiver.stop()
  bench.settle()
  t.equal(bench.received.length, 0)
})

t.test('an incomplete transfer is aborted after 30 s without a frame', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.settle()
  bench.host.pass(silenceMs - 1)
  bench.receiver.expire(bench.host.now())
  bench.chunk(1, records)
  bench.settle()
  bench.host.pass(silenceMs - 1)
  bench.receiver.expire(bench.host.now())
  t.equal(bench.takeReplies().at(-1), 'n2: taken 1/1')
  bench.host.pass(1)
  bench.receiver.expire(bench.host.now())
  t.equal(bench.takeReplies().at(-1), 'n2: refused 1/0')
  bench.settle()
  bench.takeIn(records, whole, 2)
  bench.host.pass(2 * silenceMs)
  bench.receiver.expire(bench.host.now())
  t.equal(bench.takeReplies().includes('n2: refused 2/0'), false, 'the rest does not depend on the sender')
  t.equal(bench.receiver.isBusy, true)
})

t.test('H36 while a snapshot is being verified and loaded, the sender gets a reply every 5 s', async (t) => {
  const bench = new Bench()
  bench.takeIn(records, whole)
  bench.takeReplies()
  bench.receiver.expire(bench.host.now() + 4999)
  t.same(bench.takeReplies(), [])
  for (const ms of [5000, 9999, 10_000]) bench.receiver.expire(bench.host.now() + ms)
  t.same(bench.takeReplies(), ['n2: taken 1/1', 'n2: taken 1/1'])
})

t.test('a new link to the sender ends a transfer that has not arrived completely', async (t) => {
  const bench = new Bench()
  bench.offer()
  bench.settle()
  bench.chunk(1, records)
  bench.settle()
  bench.receiver.linkChanged(n3)
  bench.settle()
  t.ok(bench.receiver.isBusy, 'a new link to another member changes nothing')
  bench.receiver.linkChanged(n2)
  bench.settle()
  t.notOk(bench.receiver.isBusy)
  t.equal(bench.marks.at(-1), null)
  bench.takeIn(records, whole, 2)
  bench.receiver.linkChanged(n2)
  bench.settle()
  t.ok(bench.receiver.isBusy, 'a complete snapshot does not need its sender any more')
})
