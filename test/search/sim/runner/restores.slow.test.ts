import t from 'tap'
import { runSeed } from './run.ts'

t.test('S1 S2 H51 recovered and restored clusters keep the runs and wait out their quarantines', async (t) => {
  const change = { restores: 3, members: 3, clients: 3, bootstrapWipes: 0, faults: [], faultsMs: 2000 } as const
  const kinds = new Set([1, 2, 3].flatMap((seed) => runSeed(seed, { change }).commandKinds))
  for (const kind of ['startQuarantine', 'shortenQuarantine', 'restoreRuns']) t.ok(kinds.has(kind), kind)
})
