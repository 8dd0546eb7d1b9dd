import t from 'tap'
import { asIndex } from '../../../../src/base/ids.ts'
import { ReadRounds } from '../../../../src/node/calls/read-rounds.ts'
import { responsePace } from '../../../../src/node/calls/calls.ts'
import { Pacer } from '../../../../src/node/host/pacer.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { sampleTurns } from '../sample-turns.ts'

class Harness {
  readonly requested: number[] = []
  readonly results: string[] = []
  readonly host = new ManualHost()
  readonly rounds = new ReadRounds(1000, new Pacer(this.host, responsePace), (id) => this.requested.push(id))

  read(name: string, now = 0): void {
    this.rounds.read(
      { ready: () => this.results.push(name), noLeader: () => this.results.push(`${name}: no leader`) },
      now,
    )
  }

  confirm(id: number, index: number, applied: number): void {
    this.rounds.confirmed(id, asIndex(index), asIndex(applied))
  }
}

t.test('reads that arrive together share a round', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.read('b')
  harness.rounds.flush(0)
  t.same(harness.requested, [1000])
  harness.confirm(1000, 5, 5)
  t.same(harness.results, ['a', 'b'])
})

t.test('B67 a read that arrives while a round is under way waits for the next one', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.read('b')
  harness.rounds.flush(0)
  t.same(harness.requested, [1000], 'one round at a time')
  harness.confirm(1000, 5, 5)
  t.same(harness.results, ['a'], 'the round began before b arrived')
  harness.rounds.flush(0)
  harness.confirm(1001, 6, 6)
  t.same(harness.results, ['a', 'b'])
})

t.test('a read is ready when its index has been applied', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.confirm(1000, 8, 5)
  t.same(harness.results, [])
  harness.rounds.applied(asIndex(7))
  t.same(harness.results, [])
  harness.rounds.applied(asIndex(8))
  t.same(harness.results, ['a'])
})

t.test('B71 a response to another round, or a duplicate response, is ignored', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.confirm(999, 5, 5)
  t.same(harness.results, [])
  harness.confirm(1000, 5, 5)
  harness.confirm(1000, 5, 5)
  t.same(harness.results, ['a'])
})

t.test('the reads of a round that is retried join the next one', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.rounds.retry()
  harness.read('b')
  harness.rounds.flush(0)
  t.same(harness.requested, [1000, 1001])
  harness.confirm(1001, 5, 5)
  t.same(harness.results.sort(), ['a', 'b'])
})

t.test('a new leader ends the round', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.rounds.retry()
  harness.rounds.flush(0)
  t.same(harness.requested, [1000, 1001])
  harness.confirm(1000, 5, 5)
  t.same(harness.results, [], 'the old leader may have answered long ago')
})

t.test('a round without a response is retried', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.rounds.flush(199)
  t.same(harness.requested, [1000])
  harness.rounds.flush(200)
  t.same(harness.requested, [1000, 1001])
})

t.test('H90 B67 a late response confirms the reads of its own round, and none that arrived later', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.read('b', 400)
  harness.rounds.flush(500)
  harness.confirm(1000, 5, 5)
  t.same(harness.results, ['a'])
  harness.rounds.flush(1000)
  harness.confirm(1002, 5, 5)
  t.same(harness.results, ['a', 'b'], 'the next round replaces one that was lost')
  t.equal(harness.rounds.size, 0)
})

t.test('a read fails after 3 s in any phase', async (t) => {
  const harness = new Harness()
  harness.read('known', 0)
  harness.rounds.flush(0)
  harness.confirm(1000, 9, 5)
  harness.read('asked', 0)
  harness.rounds.flush(0)
  harness.read('gathered', 0)
  harness.rounds.expire(2990)
  t.same(harness.results, [])
  harness.rounds.expire(3050)
  t.same(harness.results.sort(), ['asked: no leader', 'gathered: no leader', 'known: no leader'])
  harness.confirm(1001, 9, 9)
  harness.rounds.applied(asIndex(9))
  t.equal(harness.results.length, 3, 'and hears nothing more')
})

t.test('timed-out reads use no memory, even if nothing is applied for a long time', async (t) => {
  const harness = new Harness()
  for (let now = 0; now < 60_000; now += 50) {
    harness.read('a', now)
    harness.rounds.flush(now)
    harness.confirm(harness.requested.at(-1) ?? 0, 9, 5)
    harness.rounds.expire(now)
  }
  t.ok(harness.rounds.size <= 3000 / 50 + 2, `${harness.rounds.size} rounds are kept`)
  harness.rounds.applied(asIndex(9))
  t.equal(harness.rounds.size, 0)
})

t.test('at most 1,000 reads are answered in each turn', async (t) => {
  const harness = new Harness()
  for (let count = 0; count < 2500; count++) harness.read('a')
  harness.rounds.flush(0)
  harness.confirm(1000, 5, 5)
  t.same(
    sampleTurns(harness.host, () => harness.results.length),
    [1000, 2000, 2500],
  )
})

t.test('a read that is ready but not yet delivered never fails', async (t) => {
  const harness = new Harness()
  for (let count = 0; count < 1001; count++) harness.read('a')
  harness.rounds.flush(0)
  harness.confirm(1000, 5, 5)
  harness.rounds.expire(5000)
  harness.rounds.stop()
  t.same(new Set(harness.results), new Set(['a']))
  t.equal(harness.results.length, 1001)
})

t.test('when the node stops, all waiting reads are refused', async (t) => {
  const harness = new Harness()
  harness.read('a')
  harness.rounds.flush(0)
  harness.read('b')
  harness.rounds.stop()
  t.same(harness.results.sort(), ['a: no leader', 'b: no leader'])
  harness.confirm(1000, 1, 1)
  t.equal(harness.results.length, 2)
})

t.test('L5 the reads of one round yield to the event loop when they have taken a slice', async (t) => {
  const { host, rounds } = new Harness()
  let count = 0
  const ready = (): void => {
    count += 1
    host.time += responsePace.sliceMs
  }
  for (let index = 0; index < 3; index++) rounds.read({ ready, noLeader: () => {} }, 0)
  rounds.flush(0)
  rounds.confirmed(1000, asIndex(5), asIndex(5))
  t.same(
    sampleTurns(host, () => count),
    [1, 2, 3],
  )
})
