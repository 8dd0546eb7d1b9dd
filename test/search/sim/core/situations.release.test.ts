// The search of the Raft core must keep reaching its rare situations.
import t from 'tap'
import { runCoreSeed } from './run.ts'
import { Situations } from './situations.ts'

t.setTimeout(300_000)

t.test('the seeds of the Raft core reach every rare situation without a violation', async (t) => {
  const situations = new Situations()
  for (let seed = 200; seed < 8000 && situations.missing.length > 0; seed++) {
    const { violation } = runCoreSeed(seed, situations)
    if (violation !== null) return void t.fail(`${violation}\n  npm run sim -- --core --seed ${seed}`)
  }
  t.same(situations.missing, [])
})
