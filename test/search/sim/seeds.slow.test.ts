// The seeds of the simulator that CI adds to that of smoke.test.ts. seeds.release.test.ts has more, and checks their coverage.
import t from 'tap'
import { runSeed, runTwice } from './runner/run.ts'
import { tailored } from './tailored-scenarios.ts'
import type { World } from './world/world.ts'

t.setTimeout(600_000)

t.test('further seeds violate no guarantee, and one gives the same run twice', async (t) => {
  for (const seed of [2, 3]) t.doesNotThrow(() => runSeed(seed), `seed ${seed}`)
  t.doesNotThrow(() => runTwice(5), 'seed 5')
})

t.test('disks that lie, machines that go back in time and membership changes violate no guarantee', async (t) => {
  const chosen = tailored.filter(([seed]) => /disks that lie|back in time|come and go/.test(seed))
  t.equal(chosen.length, 3)
  for (const [seed, change] of chosen) t.doesNotThrow(() => runSeed(seed, { change }), seed)
})

t.test('C18 a run that depends on more than its seed is detected, with the second in which it diverges', async (t) => {
  let played = 0
  // The second run differs, as it would if a node read the real clock.
  const prepare = ({ timeline, machines }: World): void => {
    const isSecond = ++played === 2
    timeline.at(3500, () => (isSecond ? machines[0]?.process?.defer(() => {}) : undefined))
  }
  t.throws(
    () => runTwice(1, { prepare, change: { faultsMs: 3000, faults: [] } }),
    /^seed 1 at [34]\.0000 s: 18: played a second time, it diverged/,
  )
  t.equal(played, 2)
})
