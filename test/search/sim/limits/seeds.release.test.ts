// Checks that the search of the limits draws requests that nodes accept.
import t from 'tap'
import { storingOperations } from './requests.ts'
import { runLimitsSeed } from './run.ts'

t.setTimeout(600_000)

t.test('every operation that stores something succeeds with values at their limits', async (t) => {
  const missing = new Set<string>([...storingOperations, 'transaction'])
  for (let seed = 1; seed <= 100 && missing.size > 0; seed++)
    for (const operation of await runLimitsSeed(seed)) missing.delete(operation)
  t.same([...missing], [])
})
