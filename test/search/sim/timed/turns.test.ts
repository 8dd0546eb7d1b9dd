// Tests how a timed search divides its time.
import t from 'tap'
import { searches } from './searches.ts'
import { defaultShares, Turns } from './turns.ts'

t.test('every search except that of the Raft core has a share of the time', async (t) => {
  t.same(['core', ...Object.keys(defaultShares)].toSorted(), Object.keys(searches).toSorted())
})

t.test('the searches get their shares of the time, however long their seeds take', async (t) => {
  const turns = new Turns({ dense: 75, table: 25 }, { from: 1, count: Infinity })
  for (let count = 0; count < 103; count++) {
    const turn = turns.take()
    if (turn !== null) turns.charge(turn, turn.search === 'dense' ? 1000 : 10)
  }
  t.match(turns.progress, [{ spentMs: 3000 }, { spentMs: 1000 }])
})

t.test('each search runs each seed of the range once', async (t) => {
  const turns = new Turns({ dense: 75, table: 25 }, { from: 7, count: 2 })
  const taken = Array.from({ length: 5 }, () => turns.take()).map((turn) => turn && `${turn.search} ${turn.seed}`)
  t.same(taken, ['dense 7', 'table 7', 'dense 8', 'table 8', null])
})
