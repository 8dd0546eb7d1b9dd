import t from 'tap'
import { runTableSeed } from './search.ts'

t.test('the first seeds of the search of the lock table find no violation', async (t) => {
  for (const seed of [1, 2]) t.equal(await runTableSeed(seed), null, `npm run sim -- --table --seed ${seed}`)
})
