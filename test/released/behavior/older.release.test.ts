// Compares the behavior of the current build with that of the older releases, and tests the comparison on known breaks.
import t from 'tap'
import { releaseOf, releases } from '../builds.ts'
import { compare, testBehaviorOf } from './compare.ts'

for (const release of releases.slice(0, -1))
  t.test(`commands and routes behave as in ${release.version}`, (t) => testBehaviorOf(t, release))

t.test('the comparison reports how 0.4.0 broke the scripts of 0.3.0', async (t) => {
  const { changes } = await compare(t, { baseline: releaseOf('0.3.0'), later: releaseOf('0.4.0') })
  for (const change of [
    'holdfast runs missing --json | code: 0 -> 117',
    'holdfast status # report and open | code: 0 -> 120',
    'as anonymous holdfast status --json | output.nodes.0.why: "refused" -> "denied"',
  ])
    t.ok(changes.includes(change), change)
})
