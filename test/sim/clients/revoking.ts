// An operator revokes a lock or a session. Unlike a break, that excuses nothing: every holder goes on counting on what it
// was promised, and checks/exclusion.ts fails if two of them overlap.
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { Task } from '../engine/task.ts'
import type { Caller } from './call.ts'
import type { ClientParts } from './clients.ts'

export function* revoke(
  { random, shared, locks, style, actor }: ClientParts,
  caller: Caller,
  lock = random.pick(locks),
): Task {
  const token = random.chance(0.7) ? (shared.tokens.get(lock) ?? null) : null
  const reason = random.pick([null, 'it hangs'])
  const command: Command =
    shared.lastSession !== null && random.chance(0.25)
      ? { kind: 'revokeRenewals', session: shared.lastSession, reason }
      : {
          kind: 'revokeLock',
          lock,
          token,
          reason,
          mayRevokeAnySession: actor?.mayOperate !== false || random.chance(0.8),
        }
  // Some are sent twice, as after a lost response.
  for (let left = random.whole(1, 2); left > 0; left--)
    yield* caller.call({ build: () => command, waitMs: 0, patienceMs: random.pick(style.patienceMs) })
}
