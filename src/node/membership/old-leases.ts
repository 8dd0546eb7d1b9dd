// Finds out from a backup how long the clients of the lost cluster may still rely on their leases, and on which locks.
//
// The final state of the backup does not tell. The log of a surviving node may end in entries that were never
// committed, in which a lease expired or was broken while its holder kept renewing it at another leader. The log may
// also lack the newest grants. So every lease in the checkpoint and every request in the log counts, even if it has
// ended or was rejected: a client that asked for a long lease once may have asked again, and for another lock.
//
// It cannot have asked for a lock that its identity has no permission for. An identity's leases therefore quarantine only
// the scopes that it may hold. They quarantine all locks if the cluster did not enforce permissions, or if the access
// file does not describe the identity as it appears in the backup.
import { leaseOfRequest, leasesOf, otherOwner } from '../../lockfsm/rules/commands.ts'
import type { RequestedLease } from '../../lockfsm/rules/commands.ts'
import type { Command, ScopeDuration } from '../../lockfsm/state/command.ts'
import { quarantinedScopesMax, quarantineLeftMs } from '../../lockfsm/state/quarantine.ts'
import { scopeText } from '../../lockfsm/state/scopes.ts'
import type { StateRecord } from '../../lockfsm/state/record-types.ts'
import type { LockState } from '../../lockfsm/state/state.ts'

/** The default TTL of the API, which a lease that is missing from the backup most likely has. */
const quarantineMinMs = 30_000

/** The most keys that are named to the operator. */
const keysListedMax = 20

/** The part of an identity's permissions (access/permissions.ts) that tells which locks it may hold. */
interface Permissions {
  on(permission: 'hold', lock: string): boolean
  onAll(permission: 'hold'): boolean
  within(permission: 'hold', prefix: string): readonly ({ readonly lock: string } | { readonly prefix: string })[]
}

/** The permissions in the lost cluster, by identity. */
export type OldPermissions = ReadonlyMap<string, Permissions>

export interface LeaseSummary {
  /** How long after the old cluster stopped all leases in the backup and their lock delays have ended. */
  readonly quarantineMs: number
  /** The part of that time for which any lock may be held, and the scopes that may be held for longer. */
  readonly allLocksMs: number
  readonly scopes: readonly ScopeDuration[]
  /** The identities whose long leases quarantine all locks only because their scopes are unknown. */
  readonly unscopedIdentities: readonly string[]
  /** The largest TTL or minimum hold time, and the lock or session that has it. */
  readonly ttlMs: number
  readonly ttlOf: string | null
  readonly lockDelayMs: number
  /** Redis keys that never expire, which no quarantine can wait out. `names` lists only the first few. */
  readonly keysWithoutTtl: { readonly count: number; readonly names: readonly string[] }
}

/** The largest values among the leases of one identity. */
interface Holder {
  ttlMs: number
  ttlOf: string | null
  lockDelayMs: number
  /** The locks that it has used. */
  readonly locks: Set<string>
  /** Null if they are unknown, or if they do not cover `locks`. `summarize` sets them. */
  permissions: Permissions | null
}

export class OldLeases {
  /** The identity null stands for all callers without one. */
  readonly #holders = new Map<string | null, Holder>()

  /** `state` is the final state of the backup. If it is in quarantine itself, even older leases are still running. */
  summarize(state: LockState, oldPermissions: OldPermissions = new Map()): LeaseSummary {
    for (const [identity, holder] of this.#holders) {
      const permissions = identity === null ? null : (oldPermissions.get(identity) ?? null)
      holder.permissions = [...holder.locks].every((lock) => permissions?.on('hold', lock)) ? permissions : null
    }
    const keys = [...state.sessionless.values()]
      .filter(({ options, deadline }) => options.key !== undefined && deadline === null)
      .map(({ lock }) => lock.name)
      .sort()
    const { allLocksMs, scopes } = this.#quarantineOf(state)
    const unscopedIdentities = [...this.#holders].flatMap(([identity, holder]) =>
      state.requiresAccess && holder.permissions === null && durationOf([holder]) > quarantineMinMs
        ? (identity ?? [])
        : [],
    )
    return {
      quarantineMs: scopes[0]?.durationMs ?? allLocksMs,
      allLocksMs,
      scopes,
      unscopedIdentities: unscopedIdentities.sort(),
      ...largestOf([...this.#holders.values()]),
      keysWithoutTtl: { count: keys.length, names: keys.slice(0, keysListedMax) },
    }
  }

  /** A deadline can lie further ahead than the TTL, because a renewal with a shorter TTL does not move it back. */
  addRecord(record: StateRecord, time: number): void {
    if (record.kind === 'session') {
      const ttlMs = Math.max(record.ttlMs, record.deadline - time)
      this.#add(record.identity, { of: `session s-${record.sequence}`, ttlMs })
    } else if (record.kind === 'request') {
      // The deadline of a waiter ends its wait, and that of a grant in a session is its maximum hold time.
      const { token, session, deadline, identity } = record
      const leftMs = token === null || session !== null || deadline === null ? 0 : deadline - time
      this.#add(identity, leaseOfRequest(record))
      this.#add(identity, { of: `lock ${record.lock}`, ttlMs: leftMs })
    }
  }

  /** Call before the command is applied to `state`. An operator's command also counts for the owner of its target. */
  addCommand(state: LockState, command: Command): void {
    const { by } = command
    for (const lease of leasesOf(command)) {
      this.#add(by?.identity ?? null, lease)
      if (by?.mayOperate !== true) continue
      const owner =
        lease.session === undefined ? otherOwner(state, command, by) : state.sessions.get(lease.session)?.identity
      if (typeof owner === 'string') this.#add(owner, lease)
    }
  }

  #add(identity: string | null, { of, ttlMs, lockDelayMs = 0, locks = [] }: RequestedLease): void {
    const holder = this.#holders.get(identity) ?? {
      ttlMs: 0,
      ttlOf: null,
      lockDelayMs: 0,
      locks: new Set(),
      permissions: null,
    }
    this.#holders.set(identity, holder)
    for (const lock of locks) holder.locks.add(lock)
    holder.lockDelayMs = Math.max(holder.lockDelayMs, lockDelayMs)
    if (ttlMs === null || ttlMs <= holder.ttlMs) return
    holder.ttlMs = ttlMs
    holder.ttlOf = of
  }

  /** The scopes are sorted by duration, longest first. Those beyond the limit prolong the quarantine of all locks. */
  #quarantineOf(state: LockState): Pick<LeaseSummary, 'allLocksMs' | 'scopes'> {
    const holders = [...this.#holders.values()]
    const unlimited = holders.filter(({ permissions }) => !state.requiresAccess || permissions?.onAll('hold') !== false)
    const candidates = [
      ...state.quarantinedScopes.map(({ until, ...scope }) => ({ ...scope, durationMs: until - state.time })),
      // An identity's lock with a delay may belong to a session without an owner, so the unlimited leases count too.
      ...holders.flatMap((holder) => scopesOf(holder, durationOf([holder, ...unlimited]))),
    ].sort((a, b) => b.durationMs - a.durationMs || (scopeText(a) < scopeText(b) ? -1 : 1))
    const distinct = new Map<string, ScopeDuration>()
    for (const scope of candidates) if (!distinct.has(scopeText(scope))) distinct.set(scopeText(scope), scope)
    const scopes = [...distinct.values()]
    const beyondLimitMs = scopes[quarantinedScopesMax]?.durationMs ?? 0
    const allLocksMs = Math.max(quarantineMinMs, durationOf(unlimited), quarantineLeftMs(state, []), beyondLimitMs)
    return { allLocksMs, scopes: scopes.filter(({ durationMs }) => durationMs > allLocksMs) }
  }
}

function largestOf(holders: readonly Holder[]): Pick<Holder, 'ttlMs' | 'ttlOf' | 'lockDelayMs'> {
  const { ttlMs, ttlOf } = holders.toSorted((a, b) => b.ttlMs - a.ttlMs)[0] ?? { ttlMs: 0, ttlOf: null }
  return { ttlMs, ttlOf, lockDelayMs: Math.max(0, ...holders.map(({ lockDelayMs }) => lockDelayMs)) }
}

function durationOf(holders: readonly Holder[]): number {
  const { ttlMs, lockDelayMs } = largestOf(holders)
  return ttlMs + lockDelayMs
}

function scopesOf({ permissions }: Holder, durationMs: number): readonly ScopeDuration[] {
  return (permissions?.within('hold', '') ?? []).map((range) =>
    'lock' in range
      ? { name: range.lock, isPrefix: false, durationMs }
      : { name: range.prefix, isPrefix: true, durationMs },
  )
}

/** The warning about Redis keys that never expire, or null if there are none. */
export function keysWithoutTtlWarning({ keysWithoutTtl: { count, names } }: LeaseSummary): string | null {
  if (count === 0) return null
  const more = count > names.length ? ` and ${count - names.length} more` : ''
  const listed = `${names.map((name) => JSON.stringify(name)).join(', ')}${more}`
  return `no quarantine can wait out these Redis keys, which have no TTL: ${listed}. Stop their holders before the new cluster grants locks`
}
