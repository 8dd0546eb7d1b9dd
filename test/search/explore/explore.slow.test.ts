// The shortest explorations of every model. explore.release.test.ts has longer ones, and shows that the checker can fail.
import t from 'tap'
import { smallest, spaceOf, models } from './models.ts'
import { RaftSpace } from './raft-space.ts'
import { explore } from './search.ts'

t.test('every interleaving of the first election, with one lost message, satisfies all invariants', async (t) => {
  const { violation, isComplete, states } = explore(
    new RaftSpace({ ...smallest, from: 'nothing', terms: 1, drops: 1 }),
    20_000,
  )
  t.equal(violation, null)
  t.ok(isComplete, `the walk covers all ${states} states`)
})

for (const [name, world] of Object.entries(models))
  t.test(`the first 200 states of the model ${name} satisfy all invariants`, async (t) => {
    t.match(explore(spaceOf(world), 200), { violation: null, states: 200 })
  })
