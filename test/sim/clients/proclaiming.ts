// A holder proclaims two values, each at any node, and then looks which one others see. A value is its own revision, so
// the history can tell one that came too late (H59).
import type { Granted } from '../../../src/lockfsm/state/outcome.ts'
import { viewLock } from '../../../src/lockfsm/views.ts'
import type { Task } from '../engine/task.ts'
import type { Caller } from './call.ts'
import type { ClientParts } from './clients.ts'

export function* proclaimTwice(parts: ClientParts, caller: Caller, { lock, token }: Granted): Task {
  const { random, history, frontend } = parts
  // In the second order, the first value has been overtaken on its way.
  for (const revision of random.chance(0.7) ? [1, 2] : [2, 1]) {
    const called = history.proclaim(lock, token, revision)
    const reply = yield* caller.call({
      build: () => ({ kind: 'proclaim', lock, token, metadata: String(revision), revision }),
      waitMs: 0,
      patienceMs: 1500,
    })
    if (reply.kind !== 'outcome') continue
    const code = reply.result.kind === 'refused' ? reply.result.code : null
    // A full table says nothing of the holder or its value.
    if (code === 'quota_exceeded') continue
    const said = code === null ? 'done' : code === 'revision_stale' ? 'outdated' : 'stale'
    called.answered({ kind: 'proclaim', token, revision, said })
  }
  const looked = history.look(lock)
  frontend.read(caller.pickNode(), {
    evaluate: (replica) => {
      const holder = viewLock(replica.lock, lock).holders.find((each) => each.token === token)
      if (holder !== undefined) looked.answered({ kind: 'readValue', token, revision: Number(holder.metadata) })
    },
    reply: () => {},
  })
}
