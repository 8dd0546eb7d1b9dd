// Tests which entries are requested from disk, and how many at once.
import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import type { Effect } from '../../../src/raft/effect.ts'
import { loadOldEntries } from '../../../src/raft/entry-loading.ts'
import { becomeLeader, startCore } from '../../support/raft/core.ts'

t.test('the number of entries read from disk at once is bounded, even if they are empty', async (t) => {
  const core = startCore({ term: 1, log: Array.from({ length: 10_000 }, () => 1) })
  const effects: Effect[] = []
  const endOf = (to: number): unknown => {
    loadOldEntries(core.state, { from: asIndex(5), to: asIndex(to) }, effects)
    const effect = effects.at(-1)
    return effect?.kind === 'loadEntries' && effect.to
  }
  t.same([5, 5 + 8191, 10_000].map(endOf), [5, 5 + 8191, 5 + 8191])
  t.equal(core.state.loads.size, 3, 'each request has its own number')
})

t.test('entries that are in memory are not read from disk', async (t) => {
  const core = startCore({ term: 1, log: [1, 1, 1] })
  becomeLeader(core)
  const effects: Effect[] = []
  loadOldEntries(core.state, { from: asIndex(2), to: core.state.log.lastIndex }, effects)
  t.match(effects, [{ kind: 'loadEntries', from: 2, to: 3 }], 'the no-op of its term is in memory')
})
