// Decides which revision of the replicated identities a node uses, so that it never returns to an older one (DESIGN 14).
// The lock table alone cannot promise that. After a restart it stays at the last checkpoint until a leader says what is
// committed, and it may apply an entry that a quorum has stored before this node has. So a node uses a revision only
// once its own disk has it, and after a restart it uses the newest revision in its log until it has caught up.
import { asIndex } from '../base/ids.ts'
import type { Index } from '../base/ids.ts'
import { apply } from '../lockfsm/apply.ts'
import type { NumberedCommand } from '../lockfsm/state/command.ts'
import type { IdentitiesRecord } from '../lockfsm/state/identities.ts'
import { createState } from '../lockfsm/state/state.ts'
import type { LockState } from '../lockfsm/state/state.ts'
import { tableEntry } from './core/table-entry.ts'
import type { LoadedReplica, StartupDeps } from './startup.ts'

/** The limits of one read of the log. */
const chunk = { entries: 8192, bytes: 1024 * 1024 }

/** A revision, and the entry or snapshot that brought it. */
export interface LoggedIdentities {
  readonly record: IdentitiesRecord
  readonly index: Index
}

export class StoredIdentities {
  readonly #table: LockState
  #appliedIndex: Index
  #stored: IdentitiesRecord | null
  /** Applied revisions that are not on this node's disk yet, oldest first. `before` is the index applied before each. */
  readonly #unstored: (LoggedIdentities & { readonly before: Index })[] = []
  /** The newest revision in the log at startup. It is used until the lock table has reached its `index`. */
  #provisional: LoggedIdentities | null

  constructor(table: LockState, appliedIndex: Index, logged: LoggedIdentities | null) {
    this.#table = table
    this.#appliedIndex = appliedIndex
    this.#stored = table.identities
    this.#provisional = logged
  }

  /** The revision to use; null if the node knows none. */
  get current(): IdentitiesRecord | null {
    return this.#provisional?.record ?? this.#stored
  }

  /** Whether `current` may never have been committed. This ends before the first read barrier passes. */
  get isProvisional(): boolean {
    return this.#provisional !== null
  }

  /** The newest revision that is applied but not stored, or null. */
  get next(): IdentitiesRecord | null {
    return this.#unstored.at(-1)?.record ?? null
  }

  /** Call it after each entry or snapshot is applied. */
  applied(index: Index): void {
    const record = this.#table.identities
    if (record !== null && record.revision !== (this.next ?? this.#stored)?.revision)
      this.#unstored.push({ record, index, before: this.#appliedIndex })
    this.#appliedIndex = index
  }

  /** Call it with the index of each read barrier, which covers everything that an earlier process has applied. */
  confirmed(index: Index): void {
    if (this.#provisional !== null && index < this.#provisional.index)
      this.#provisional = { record: this.#provisional.record, index }
  }

  /** Updates `current`, and returns the index up to which it has every change. A read barrier must wait for that index. */
  advance(durableIndex: Index): Index {
    while ((this.#unstored[0]?.index ?? Infinity) <= durableIndex) this.#stored = this.#unstored.shift()?.record ?? null
    const index = this.#unstored[0]?.before ?? this.#appliedIndex
    if (this.#provisional !== null && index >= this.#provisional.index) this.#provisional = null
    return index
  }
}

/**
 * Finds the newest revision in the entries after the checkpoint, or null if they have none. The entries are applied to a
 * scratch table, because a change has no effect if it is a duplicate, was overtaken, or lost its compare-and-set. Calls
 * `done` once, unless the node stops.
 */
export function findLoggedIdentities(
  { store, limits, isStopped }: Pick<StartupDeps, 'store' | 'limits' | 'isStopped'>,
  { table, applied, log }: LoadedReplica,
  done: (error: Error | null, logged: LoggedIdentities | null) => void,
): void {
  const scratch = createState(limits)
  scratch.version = store.version
  scratch.identities = table.identities
  for (const [node, epoch] of table.epochs) scratch.epochs.set(node, { ...epoch })
  let logged: LoggedIdentities | null = null
  const readAfter = (last: Index): void => {
    if (last >= log.lastIndex) return done(null, logged)
    const to = asIndex(Math.min(log.lastIndex, last + chunk.entries))
    store.read({ from: asIndex(last + 1), to, bytesMax: chunk.bytes }, (error, entries) => {
      if (isStopped()) return
      if (error !== null) return done(error, null)
      for (const entry of entries) {
        const input = tableEntry(scratch, entry)
        const before = scratch.identities
        apply(scratch, { time: input.time, commands: input.commands.map(withoutOtherEffects) })
        const record = scratch.identities
        if (record !== null && record !== before) logged = { record, index: entry.index }
      }
      readAfter(asIndex(last + entries.length))
    })
  }
  readAfter(applied)
}

/** Other commands matter only by their numbers. */
function withoutOtherEffects({ commandId, command }: NumberedCommand): NumberedCommand {
  return { commandId, command: command.kind === 'setIdentities' ? command : { kind: 'nodeStarted' } }
}
