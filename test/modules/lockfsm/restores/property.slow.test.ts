// The restores of the search of the lock table must keep meeting every state of a lock and a run.
import t from 'tap'
import { holderModes, runStates } from '../../../../src/base/enums.ts'
import { createRandom } from '../../../support/random.ts'
import { checkRestores } from './property.ts'

const states = [
  ...holderModes.map((mode) => `${mode} holder`),
  ...['holder in a session', 'revoked holder', 'multi-lock', 'key', 'key without a TTL', 'waiter'],
  ...runStates.map((state) => `${state} run`),
  ...['run in backoff', 'interrupted run', 'kept run', 'forgotten run', 'requested run'],
  ...['pause', 'quarantine', 'quarantined scope'],
]

t.test('S1 S2 H51 a restore from any state keeps the finished runs and pauses, and waits out the leases', async (t) => {
  const seen = new Set<string>()
  const missing = (): readonly string[] => states.filter((state) => !seen.has(state))
  for (let seed = 1; seed <= 2000 && missing().length > 0; seed++) checkRestores(createRandom(seed), seen)
  t.same(missing(), [])
})
