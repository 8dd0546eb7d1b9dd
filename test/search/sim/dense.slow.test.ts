// The dense scenarios must keep calling every linearizable operation, and keep reaching the situations with late messages.
import t from 'tap'
import { lateEventKinds } from './coverage/rare-events.ts'
import { isLinearizable, operations } from './machines/api.ts'
import type { OperationName } from './machines/api.ts'
import { keyOperations } from './machines/frontend.ts'
import { runSeed } from './runner/run.ts'

t.setTimeout(600_000)

/** Seed 73 comes first, because the seeds before it lack the rarest event: a response of an earlier term at a leader. */
const seeds = new Set([73, ...Array.from({ length: 100 }, (_, index) => index + 1)])

t.test('S6 dense seeds check a result of every linearizable operation, and reach every late event', async (t) => {
  const names = (Object.keys(operations) as OperationName[]).filter((operation) => isLinearizable({ operation }))
  t.ok(['acquireLock', 'listLocks', 'listen', 'backup'].every((name) => names.some((each) => each === name)))
  const missing = new Set<string>([...names, ...keyOperations, ...lateEventKinds])
  for (const seed of seeds) {
    if (missing.size === 0) break
    const { checkedOperations, rareEvents } = runSeed(seed, { only: 'dense' })
    for (const operation of checkedOperations) missing.delete(operation)
    for (const kind of lateEventKinds) if (rareEvents[kind] > 0) missing.delete(kind)
    t.comment(`after seed ${seed}, still missing: ${[...missing].join(', ')}`)
  }
  t.same([...missing], [])
})
