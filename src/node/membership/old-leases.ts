// Finds out from a backup how long the clients of the lost cluster may still rely on their leases.
//
// The final state of the backup does not tell. The log of a surviving node may end in entries that were never
// committed, in which a lease expired or was broken while its holder kept renewing it at another leader. The log may
// also lack the newest grants. So every lease in the checkpoint and every request in the log counts, even if it has
// ended or was rejected: a client that asked for a long lease once may have asked again.
import { leaseOfRequest, leasesOf } from '../../lockfsm/rules/commands.ts'
import type { RequestedLease } from '../../lockfsm/rules/commands.ts'
import type { Command } from '../../lockfsm/state/command.ts'
import type { StateRecord } from '../../lockfsm/state/record-types.ts'
import { quarantineLeftMs } from '../../lockfsm/state/state.ts'
import type { LockState } from '../../lockfsm/state/state.ts'

/** The default TTL of the API, which a lease that is missing from the backup most likely has. */
export const quarantineMinMs = 30_000

/** The most keys that are named to the operator. */
const keysListedMax = 20

export interface LeaseSummary {
  /** How long after the old cluster stopped all leases in the backup and their lock delays have ended. */
  readonly quarantineMs: number
  /** The largest TTL or minimum hold time, and the lock or session that has it. */
  readonly ttlMs: number
  readonly ttlOf: string | null
  readonly lockDelayMs: number
  /** Redis keys that never expire, which no quarantine can wait out. `names` lists only the first few. */
  readonly keysWithoutTtl: { readonly count: number; readonly names: readonly string[] }
}

export class OldLeases {
  #ttlMs = 0
  #ttlOf: string | null = null
  #lockDelayMs = 0

  /** `state` is the final state of the backup. If it is in quarantine itself, even older leases are still running. */
  summarize(state: LockState): LeaseSummary {
    const keys = [...state.sessionless.values()]
      .filter(({ options, deadline }) => options.key !== undefined && deadline === null)
      .map(({ lock }) => lock.name)
      .sort()
    return {
      quarantineMs: Math.max(quarantineMinMs, this.#ttlMs + this.#lockDelayMs, quarantineLeftMs(state)),
      ttlMs: this.#ttlMs,
      ttlOf: this.#ttlOf,
      lockDelayMs: this.#lockDelayMs,
      keysWithoutTtl: { count: keys.length, names: keys.slice(0, keysListedMax) },
    }
  }

  /** A deadline can lie further ahead than the TTL, because a renewal with a shorter TTL does not move it back. */
  addRecord(record: StateRecord, time: number): void {
    if (record.kind === 'session') {
      this.#add({ of: `session s-${record.sequence}`, ttlMs: Math.max(record.ttlMs, record.deadline - time) })
    } else if (record.kind === 'request') {
      // The deadline of a waiter ends its wait, and that of a grant in a session is its maximum hold time.
      const { token, session, deadline } = record
      const leftMs = token === null || session !== null || deadline === null ? 0 : deadline - time
      this.#add(leaseOfRequest(record))
      this.#add({ of: `lock ${record.lock}`, ttlMs: leftMs })
    }
  }

  addCommand(command: Command): void {
    for (const lease of leasesOf(command)) this.#add(lease)
  }

  #add({ of, ttlMs, lockDelayMs = 0 }: RequestedLease): void {
    this.#lockDelayMs = Math.max(this.#lockDelayMs, lockDelayMs)
    if (ttlMs === null || ttlMs <= this.#ttlMs) return
    this.#ttlMs = ttlMs
    this.#ttlOf = of
  }
}

/** The warning about Redis keys that never expire, or null if there are none. */
export function keysWithoutTtlWarning({ keysWithoutTtl: { count, names } }: LeaseSummary): string | null {
  if (count === 0) return null
  const more = count > names.length ? ` and ${count - names.length} more` : ''
  const listed = `${names.map((name) => JSON.stringify(name)).join(', ')}${more}`
  return `no quarantine can wait out these Redis keys, which have no TTL: ${listed}. Stop their holders before the new cluster grants locks`
}
