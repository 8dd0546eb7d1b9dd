// A Redis client in the lock table model. It looks at both locks, and commits a change later on the condition that they
// are as it saw them, so every other command can come in between. It relies on each key that it has set until the TTL has
// passed.
import { assert } from '../../../src/base/assert.ts'
import { keyStateOf } from '../../../src/lockfsm/rules/key-conditions.ts'
import type { Command, KeyChange, KeyState } from '../../../src/lockfsm/state/command.ts'
import { hasRequestEnded } from '../../../src/lockfsm/state/deadlines.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { at, locks } from './lock-clients.ts'

export interface KeyClient {
  /** The state of each lock at the client's last command. */
  readonly seen: readonly KeyState[]
  /** For each lock, the key that the client relies on. `until` is null if the key has no TTL. */
  readonly leases: readonly ({ readonly token: number; readonly until: number | null } | null)[]
}

export const newKeyClient: KeyClient = { seen: locks.map(() => 'free'), leases: locks.map(() => null) }

/** The change that each action makes to every lock to which it applies. */
const changes = {
  create: { kind: 'create', value: 'mine', ttlMs: 4_000 },
  extend: { kind: 'update', value: null, ttlMs: 9_000 },
  shorten: { kind: 'update', value: null, ttlMs: 1 },
  persist: { kind: 'update', value: null, ttlMs: null },
  delete: { kind: 'delete' },
} as const satisfies Record<string, KeyChange>

export interface KeyAction {
  readonly kind: 'key'
  readonly change: keyof typeof changes
}

export function keyActions({ seen }: KeyClient): readonly KeyAction[] {
  const creating = seen.includes('free') ? (['create'] as const) : []
  const updating = seen.some((state) => typeof state !== 'string')
    ? (['extend', 'shorten', 'persist', 'delete'] as const)
    : []
  return [...creating, ...updating].map((change) => ({ kind: 'key', change }))
}

export function keyCommand({ seen }: KeyClient, state: LockState, { change }: KeyAction): Command {
  const keys = seen.map((expected, lock) => {
    const applies = change === 'create' ? expected === 'free' : typeof expected !== 'string'
    return { lock: at(locks, lock), expected, change: applies ? changes[change] : null }
  })
  return { kind: 'changeLocks', keys, owner: null, submittedAt: state.time }
}

/** Returns what the client knows after an entry with this command, and checks S5 for its keys. */
export function followKeys(
  client: KeyClient,
  state: LockState,
  command: Command | undefined,
  outcomes: readonly Outcome[],
): KeyClient {
  const holderOf = (lock: number) => state.locks.get(at(locks, lock))?.holder ?? null
  let { seen, leases } = client
  if (command?.kind === 'changeLocks') seen = locks.map((lock) => keyStateOf(state, lock))
  if (command?.kind === 'changeLocks' && outcomes.at(-1)?.result.kind === 'done')
    leases = command.keys.map(({ expected, change }, lock) => {
      if (change === null) return at(leases, lock)
      if (change.kind === 'delete') return null
      const token = typeof expected === 'string' ? holderOf(lock)?.token : expected.token
      assert(typeof token === 'number' && change.ttlMs !== 'keep', 'a key that was set has a token')
      return { token, until: change.ttlMs === null ? null : state.time + change.ttlMs }
    })
  leases.forEach((lease, lock) => {
    if (lease === null || (lease.until ?? Infinity) < state.time) return
    const holder = holderOf(lock)
    const holds =
      holder?.token === lease.token && holder.options.key !== undefined && !hasRequestEnded(holder, state.time)
    assert(holds, `the Redis client no longer holds ${at(locks, lock)}, but may believe so until ${lease.until}`)
  })
  return { seen, leases }
}
