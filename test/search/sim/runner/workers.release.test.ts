// Tests that seeds give the same results in the same order on several threads as on one, and tests their totals.
import t from 'tap'
import { runSeeds } from './workers.ts'
import type { Verdict } from './workers.ts'
import { runSeed } from './run.ts'
import { Totals } from './report.ts'

t.setTimeout(600_000)

const verdicts: Verdict[] = []
const change = { faultsMs: 2000, members: 3, clients: 2, restores: 0 } as const
const manner = { only: null, twice: false, change }
const alone = runSeed(9, { change })

t.test('threads produce the same runs as a single one, and report them in the order of the seeds', async (t) => {
  await runSeeds({ from: 9, count: 3, jobs: 2, manner, onVerdict: (verdict) => verdicts.push(verdict) })
  t.same(
    verdicts.map(({ kind, seed }) => `${seed} ${kind}`),
    ['9 passed', '10 passed', '11 passed'],
  )
  const [first] = verdicts
  t.equal(first?.kind === 'passed' && first.result.trace, alone.trace)
})

t.test('the totals show how much was simulated and what failed', async (t) => {
  const totals = new Totals(2)
  totals.add({ ...alone, simulatedMs: 1_800_000, operations: 700, grants: 50 })
  totals.add({ ...alone, simulatedMs: 1_800_000, operations: 300, grants: 40 })
  totals.failed.push(17)
  const effort = { elapsedMs: 30_000, cpuMs: 48_000, jobs: 2 }
  t.match(totals.lines(effort)[0], '3 seeds, each twice: 1.00 h simulated, 1000 operations, 90 grants, 1 failed')
  t.match(totals.lines(effort)[1], '30.0 s with 2 at once, 48.0 s of processor time: 150 times real time per core')
})

t.test('an error in the callback that reports results ends the whole run and its threads', async (t) => {
  const onVerdict = () => {
    throw new Error('nobody listens')
  }
  await t.rejects(runSeeds({ from: 9, count: 1, jobs: 1, manner, onVerdict }), /nobody listens/)
})
