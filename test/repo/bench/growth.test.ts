// The verdict of the soak test, on series of known shapes.
import t from 'tap'
import { growthOf } from '../../../bench/soak/growth.ts'

const series = (valueAt: (sample: number) => number, length = 90) => Array.from({ length }, (_, at) => valueAt(at))
const isGrowing = (valueAt: (sample: number) => number) => growthOf(series(valueAt), 2)?.isGrowing

t.test('a leak is growth, even below a sawtooth that is much larger', async (t) => {
  const leak = series((at) => 50 + at / 10)
  t.same(growthOf(leak, 2), { minima: [50, 53, 56], isGrowing: true })
  t.equal(
    isGrowing((at) => at / 10 + (at % 15) * 20),
    true,
  )
})

t.test('bounded series are not growth', async (t) => {
  const shapes = {
    sawtooth: (at: number) => at % 25,
    'ever higher spikes': (at: number) => (at % 7 === 6 ? at : 5),
    'one step': (at: number) => (at < 45 ? 10 : 90),
    'a cache that fills': (at: number) => Math.min(at, 30),
    'a drift within the tolerance': (at: number) => at / 20,
  }
  for (const [shape, valueAt] of Object.entries(shapes)) t.equal(isGrowing(valueAt), false, shape)
})

t.test('a short series gets no verdict', async (t) => {
  t.equal(growthOf(series(Number, 29), 2), null)
  t.same(growthOf(series(Number, 31), 2)?.minima, [0, 10, 20])
})
