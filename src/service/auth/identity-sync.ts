// Keeps this node's policy in step with the identities that the cluster replicates.
//
// The policy follows the lock table, which can lag behind the log. Two rules hide that lag. A credential is denied for
// good only after a read barrier, so a new key works at every node at once (authorizer.ts). And a call reaches the
// cluster only if the node has passed a barrier recently, so a node that was cut off or stopped cannot pass on the calls
// of a revoked key. Both rules also hold before the identities are replicated, which a lagging node cannot know either.
//
// The node adopts a revision only once it is on its own disk (node/stored-identities.ts). Until then, the calls of the
// identities that it changes wait for a read barrier, so a slow disk does not delay a revocation.
import type { AccessFile } from '../../access/access-file.ts'
import type { Access, Credential } from '../../access/access.ts'
import { changesBetween } from '../../access/policy.ts'
import type { ChangedNames } from '../../access/policy.ts'
import type { IdentitiesRecord } from '../../lockfsm/state/identities.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import type { ServedNode } from '../../node/node-interface.ts'

/** An idle node passes a read barrier this often. */
const confirmEveryMs = 1000
/** How long a barrier vouches for the policy. An election is over sooner, so it delays no call by another barrier. */
export const confirmedForMs = 5000
/** A node reports the keys that it has seen this often, unless their recorded use is more recent than `useAccuracyMs`. */
const reportEveryMs = 10_000
const useAccuracyMs = 60_000
/** A change that has waited this long for the disk is overdue. */
const storingMaxMs = 500

/** A revision that the lock table has, but the disk does not. */
interface UnstoredChange extends ChangedNames {
  readonly record: IdentitiesRecord
  readonly appliedAt: number
}

interface Caller {
  readonly identity: string | null
  readonly credential: Credential
}

export class IdentitySync {
  readonly #node: ServedNode
  readonly #access: Access
  readonly #now: () => number
  /** When the latest barrier that has passed began. */
  #confirmedAt = -Infinity
  #isConfirming = false
  #reportedAt: number
  /** The revision in use if it may never have been committed, and otherwise null. */
  #provisional: IdentitiesRecord | null = null
  #unstored: UnstoredChange | null = null

  constructor(node: ServedNode, access: Access, now: () => number) {
    this.#node = node
    this.#access = access
    this.#now = now
    this.#reportedAt = now()
  }

  /** Whether the policy has every change that was committed more than `confirmedForMs` ago. */
  get isConfirmed(): boolean {
    return this.#elapsedSince(this.#confirmedAt) < confirmedForMs
  }

  /** Whether a change that concerns this caller is waiting for the disk. */
  isChanging({ identity, credential }: Caller): boolean {
    if (this.#unstored === null || identity === null) return false
    const { identities, issuers } = this.#unstored
    return identities.includes(identity) || (credential.kind === 'token' && issuers.length > 0)
  }

  /** Whether a change has been waiting for the disk for so long that the open calls that it concerns must end. */
  get isOverdue(): boolean {
    return this.#unstored !== null && this.#elapsedSince(this.#unstored.appliedAt) >= storingMaxMs
  }

  /** Adopts the node's current revision. A change may end open calls, so do not call this while an entry is applied. */
  refresh(): void {
    if (this.#node.replica === null) return
    const { current, isProvisional, next } = this.#node.replica.identities
    const wasLost = this.#provisional !== null && !isProvisional && !isSameRecord(this.#provisional, current)
    this.#provisional = isProvisional ? current : null
    if (wasLost || (current?.revision ?? 0) > this.#access.revision) this.#adopt(current)
    if (next === null) this.#unstored = null
    else if (next !== this.#unstored?.record)
      this.#unstored = {
        record: next,
        appliedAt: this.#unstored?.appliedAt ?? this.#now(),
        ...changesBetween(this.#access.document, documentOf(next)),
      }
  }

  #adopt(record: IdentitiesRecord | null): void {
    this.#unstored = null
    if (record === null) return this.#access.discardReplicated()
    const cause = this.#confirmedAt === -Infinity ? 'startup' : this.isConfirmed ? 'cluster' : 'catchUp'
    this.#access.adopt(documentOf(record), record.revision, cause)
  }

  /** Starts a read barrier, unless one is in progress. */
  confirm(): void {
    const { replica } = this.#node
    if (replica === null || this.#isConfirming) return
    const begunAt = this.#now()
    this.#isConfirming = true
    replica.read({
      ready: () => {
        this.#isConfirming = false
        this.refresh()
        this.#confirmedAt = begunAt
      },
      noLeader: () => void (this.#isConfirming = false),
    })
  }

  /** Must be called periodically. */
  check(): void {
    this.refresh()
    if (this.#elapsedSince(this.#confirmedAt) >= confirmEveryMs) this.confirm()
    if (this.#elapsedSince(this.#reportedAt) >= reportEveryMs) this.#reportUses()
  }

  /** When each key was last used at any node, in milliseconds since 1970. */
  lastUses(): ReadonlyMap<string, number> {
    const uses = this.#recordedUses()
    for (const id of this.#access.usedKeys) uses.set(id, this.#now())
    return uses
  }

  #recordedUses(): Map<string, number> {
    return new Map(this.#node.replica?.table.keyUses?.uses.map(({ id, at }) => [id, at]))
  }

  #reportUses(): void {
    const { replica } = this.#node
    const { usedKeys } = this.#access
    this.#reportedAt = this.#now()
    if (replica === null || replica.table.version < oldestServedVersion) return usedKeys.clear()
    const recorded = this.#recordedUses()
    const ids = [...usedKeys].filter((id) => this.#elapsedSince(recorded.get(id) ?? -Infinity) >= useAccuracyMs)
    usedKeys.clear()
    if (ids.length === 0) return
    replica.call({
      command: { kind: 'recordKeyUses', ids, at: Math.max(0, Math.floor(this.#reportedAt)) },
      waitMs: 0,
      respond: ({ kind }) => {
        if (kind !== 'outcome') for (const id of ids) usedKeys.add(id)
        return true
      },
    })
  }

  /** The clock may have been set back. */
  #elapsedSince(time: number): number {
    return Math.abs(this.#now() - time)
  }
}

/** The document was validated before it entered the log. */
function documentOf({ document }: IdentitiesRecord): AccessFile {
  return JSON.parse(document)
}

function isSameRecord(record: IdentitiesRecord, other: IdentitiesRecord | null): boolean {
  return record.revision === other?.revision && record.document === other.document
}
