// Checks that the search of access control reaches every operation from both sides, and every kind of effect.
import t from 'tap'
import { calls } from './operations.ts'
import { runAccessSeed } from './run.ts'

t.setTimeout(600_000)

const publicOperations = ['health', 'readiness', 'canStopMember']

t.test(
  'every operation is both served and denied, and callers lose permissions while they wait and listen',
  async (t) => {
    const names = Object.keys(calls)
    const missing = new Set([
      ...names.map((name) => `${name} served`),
      ...names.filter((name) => !publicOperations.includes(name)).map((name) => `${name} denied`),
      ...['acquireLock', 'acquireLocks', 'listen', 'streamNotices'].map((name) => `${name} ended early`),
      ...['create', 'change', 'end'].flatMap((kind) => [`${kind} of a grant`, `${kind} of a session`]),
      'create of a wait',
      'end of a wait',
    ])
    for (let seed = 1; seed <= 50 && missing.size > 0; seed++)
      for (const reached of await runAccessSeed(seed)) missing.delete(reached)
    t.same([...missing], [])
  },
)
