// The histories of the search must keep reaching every kind of eviction, in each cluster version that changed the rule.
import t from 'tap'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { createRandom } from '../../support/random.ts'
import { checkEvictions } from './eviction-property.ts'

t.test(
  'H54 the table evicts the runs that the model predicts, also after upgrades, reloads and restores',
  async (t) => {
    const seen = new Set<string>()
    for (let seed = 1; seed <= 18; seed++) checkEvictions(createRandom(seed), seen)
    const inEach = [9, 10, newestClusterVersion].flatMap((version) => [
      `premature in ${version}`,
      `routine in ${version}`,
    ])
    t.same(seen, new Set([...inEach, 'overtaking in 10', `overtaking in ${newestClusterVersion}`]))
  },
)
