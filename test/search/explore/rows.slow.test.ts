// Tests the explorer's hash tables with more rows than their initial capacity.
import t from 'tap'
import { PairCache } from './pair-cache.ts'
import { Rows } from './rows.ts'

t.test('a row is found again among many, with its associated value', async (t) => {
  const rows = new Rows(2)
  const count = 200_000
  const row = (number: number): Int32Array => Int32Array.of(number % 1000, Math.floor(number / 1000))
  let added = 0
  for (let number = 0; number < count; number++) if (rows.add(row(number), 2 * number)) added++
  t.equal(added, count)
  let known = 0
  const read = new Int32Array(2)
  for (let number = 0; number < count; number++) {
    rows.read(number, read)
    const isSame = read.join() === row(number).join() && rows.valueAt(number) === 2 * number
    if (isSame && rows.get(row(number)) === 2 * number && !rows.add(row(number), 0)) known++
  }
  t.equal(known, count)
  t.equal(rows.get(Int32Array.of(0, 1000)), null)
  t.throws(() => rows.read(count, read), { message: `there are ${count} rows, not ${count}` })
})

t.test('a result is computed once, even if computing it needs other results', async (t) => {
  let times = 0
  const paths: PairCache = new PairCache((x, y) => {
    times++
    return x === 0 || y === 0 ? 1 : (paths.of(x - 1, y) + paths.of(x, y - 1)) % 1000
  })
  t.equal(paths.of(3, 3), 20)
  t.equal(times, 15)
  paths.of(100, 100)
  t.equal(times, 101 * 101 - 1)
  t.equal(paths.of(3, 3), 20)
})
