import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { ReadRounds } from '../../../src/node/calls/read-rounds.ts'
import { responsePace } from '../../../src/node/calls/calls.ts'
import { Pacer } from '../../../src/node/host/pacer.ts'
import { ManualHost } from '../../support/node/manual-host.ts'
import { sampleTurns } from '../sample-turns.ts'

class Bench {
  readonly asked: number[] = []
  readonly heard: string[] = []
  readonly host = new ManualHost()
  readonly rounds = new ReadRounds(1000, new Pacer(this.host, responsePace), (id) => this.asked.push(id))

  read(name: string, now = 0): void {
    this.rounds.read({ ready: () => this.heard.push(name), noLeader: () => this.heard.push(`${name}: no leader`) }, now)
  }

  answer(id: number, index: number, applied: number): void {
    this.rounds.answered(id, asIndex(index), asIndex(applied))
  }
}

t.test('reads that arrive together share a round', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.read('b')
  bench.rounds.flush(0)
  t.same(bench.asked, [1000])
  bench.answer(1000, 5, 5)
  t.same(bench.heard, ['a', 'b'])
})

t.test('B67 a read that arrives while a round is under way waits for the next one', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.read('b')
  bench.rounds.flush(0)
  t.same(bench.asked, [1000], 'one round at a time')
  bench.answer(1000, 5, 5)
  t.same(bench.heard, ['a'], 'the round began before b arrived')
  bench.rounds.flush(0)
  bench.answer(1001, 6, 6)
  t.same(bench.heard, ['a', 'b'])
})

t.test('a read is ready when its index has been applied', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.answer(1000, 8, 5)
  t.same(bench.heard, [])
  bench.rounds.applied(asIndex(7))
  t.same(bench.heard, [])
  bench.rounds.applied(asIndex(8))
  t.same(bench.heard, ['a'])
})

t.test('B71 a response to another round, or a duplicate response, is ignored', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.answer(999, 5, 5)
  t.same(bench.heard, [])
  bench.answer(1000, 5, 5)
  bench.answer(1000, 5, 5)
  t.same(bench.heard, ['a'])
})

t.test('the reads of a refused round join the next one', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.rounds.refused(1000)
  bench.read('b')
  bench.rounds.flush(0)
  t.same(bench.asked, [1000, 1001])
  bench.answer(1001, 5, 5)
  t.same(bench.heard.sort(), ['a', 'b'])
})

t.test('a rejection of another round is ignored, but a new leader ends the round', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.rounds.refused(77)
  bench.rounds.flush(0)
  t.same(bench.asked, [1000])
  bench.rounds.refused(null)
  bench.rounds.flush(0)
  t.same(bench.asked, [1000, 1001])
  bench.answer(1000, 5, 5)
  t.same(bench.heard, [], 'the old leader may have answered long ago')
})

t.test('a round without a response is retried', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.rounds.flush(499)
  t.same(bench.asked, [1000])
  bench.rounds.flush(500)
  t.same(bench.asked, [1000, 1001])
})

t.test('a read fails after 3 s in any phase', async (t) => {
  const bench = new Bench()
  bench.read('known', 0)
  bench.rounds.flush(0)
  bench.answer(1000, 9, 5)
  bench.read('asked', 0)
  bench.rounds.flush(0)
  bench.read('gathered', 0)
  bench.rounds.expire(2990)
  t.same(bench.heard, [])
  bench.rounds.expire(3050)
  t.same(bench.heard.sort(), ['asked: no leader', 'gathered: no leader', 'known: no leader'])
  bench.answer(1001, 9, 9)
  bench.rounds.applied(asIndex(9))
  t.equal(bench.heard.length, 3, 'and hears nothing more')
})

t.test('timed-out reads use no memory, even if nothing is applied for a long time', async (t) => {
  const bench = new Bench()
  for (let now = 0; now < 60_000; now += 50) {
    bench.read('a', now)
    bench.rounds.flush(now)
    bench.answer(bench.asked.at(-1) ?? 0, 9, 5)
    bench.rounds.expire(now)
  }
  t.ok(bench.rounds.size <= 3000 / 50 + 2, `${bench.rounds.size} rounds are kept`)
  bench.rounds.applied(asIndex(9))
  t.equal(bench.rounds.size, 0)
})

t.test('at most 1,000 reads are answered in each turn', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 2500; count++) bench.read('a')
  bench.rounds.flush(0)
  bench.answer(1000, 5, 5)
  t.same(
    sampleTurns(bench.host, () => bench.heard.length),
    [1000, 2000, 2500],
  )
})

t.test('a read that is ready but not yet delivered never fails', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 1001; count++) bench.read('a')
  bench.rounds.flush(0)
  bench.answer(1000, 5, 5)
  bench.rounds.expire(5000)
  bench.rounds.stop()
  t.same(new Set(bench.heard), new Set(['a']))
  t.equal(bench.heard.length, 1001)
})

t.test('when the node stops, all waiting reads are refused', async (t) => {
  const bench = new Bench()
  bench.read('a')
  bench.rounds.flush(0)
  bench.read('b')
  bench.rounds.stop()
  t.same(bench.heard.sort(), ['a: no leader', 'b: no leader'])
  bench.answer(1000, 1, 1)
  t.equal(bench.heard.length, 2)
})
