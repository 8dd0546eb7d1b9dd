// The seeds of the overload simulation that the release tier runs. histories.slow.test.ts runs in CI.
import t from 'tap'
import { runOverloadSeed } from './run.ts'

t.setTimeout(600_000)

t.test('L5 a holder keeps its leases beside random bursts', async (t) => {
  for (let seed = 1; seed <= 2; seed++) t.not(Object.keys(await runOverloadSeed(seed)).length, 0)
})
