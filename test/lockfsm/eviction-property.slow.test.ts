// The histories of the search must keep reaching every kind of eviction, in both cluster versions.
import t from 'tap'
import { createRandom } from '../support/random.ts'
import { checkEvictions } from './eviction-property.ts'

t.test(
  'H54 the table evicts the runs that the model predicts, also after upgrades, reloads and restores',
  async (t) => {
    const seen = new Set<string>()
    for (let seed = 1; seed <= 12; seed++) checkEvictions(createRandom(seed), seen)
    t.same([...seen].sort(), ['overtaking in 10', 'premature in 10', 'premature in 9', 'routine in 10', 'routine in 9'])
  },
)
