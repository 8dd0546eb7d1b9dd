// Remembers which log entry last wrote each Redis key, so that this node can tell whether a key is older than a delayed
// command (DESIGN, "Abandoned Redis commands"). This knowledge is neither replicated nor stored.
import type { Index, LockName } from '../../base/ids.ts'
import type { TableEntry } from '../../lockfsm/apply.ts'
import { liveKey } from '../../lockfsm/rules/key-conditions.ts'
import type { LockState, Request } from '../../lockfsm/state/state.ts'

/** The creation or an update of a key. */
export interface KeyWrite {
  /** The index of its entry, or a later one if the key was loaded from a checkpoint. */
  readonly index: Index
  readonly revision: number
}

export class KeyWrites {
  readonly #table: LockState
  #byGrant = new WeakMap<Request, KeyWrite>()
  #loadedAt: Index

  /** `loadedAt` is the index of the checkpoint that the table was loaded from. */
  constructor(table: LockState, loadedAt: Index) {
    this.#table = table
    this.#loadedAt = loadedAt
  }

  /** Null unless a key holds the lock. */
  latest(lock: LockName): KeyWrite | null {
    const grant = liveKey(this.#table, lock)
    return grant && (this.#byGrant.get(grant) ?? { index: this.#loadedAt, revision: grant.options.revision })
  }

  /** Call when a snapshot at `index` has replaced the table. */
  installed(index: Index): void {
    this.#byGrant = new WeakMap()
    this.#loadedAt = index
  }

  /** Call after the table has applied an entry. */
  applied({ commands }: TableEntry, index: Index): void {
    for (const { command } of commands) {
      if (command.kind !== 'changeLocks') continue
      for (const { lock, change } of command.keys) {
        const grant = change && liveKey(this.#table, lock)
        if (grant === null) continue
        // A rejected command has left the revision as it was.
        const { revision } = grant.options
        if (this.#byGrant.get(grant)?.revision !== revision) this.#byGrant.set(grant, { index, revision })
      }
    }
  }
}
