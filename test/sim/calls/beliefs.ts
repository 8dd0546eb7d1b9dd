// S1, S2: who counts on which lock, by what its client says, beside what the nodes have in their tables.
import { assert } from '../../../src/base/assert.ts'
import { isRevocation } from '../../../src/client/shared/endings.ts'
import type { Lock } from '../../../src/client/shared/types.ts'
import { asLockName } from '../../../src/base/ids.ts'
import { viewLock } from '../../../src/lockfsm/views.ts'
import type { Replica } from '../../../src/node/replica.ts'
import type { Member } from '../../../src/testing/member.ts'
import type { Cluster } from './cluster.ts'
import type { Party } from './party.ts'

interface Belief {
  readonly lock: Pick<Lock, 'name' | 'token' | 'signal' | 'remainingMs'>
  readonly party: Pick<Party, 'name' | 'isOver'>
}

export class Beliefs {
  readonly #cluster: Pick<Cluster, 'hosts'>
  #held: Belief[] = []
  /** The highest token by lock that any client was told of. */
  readonly #told = new Map<string, number>()
  /** The latest holder by lock that any node had, with the entry up to which that node had applied the log. */
  readonly #shown = new Map<string, { readonly token: number; readonly index: number }>()
  /** Requests of which a client was told that nothing was done, with the last entry in any log then. */
  readonly #refused = new Map<string, number>()
  readonly #names: readonly string[]
  grants = 0

  /** `names`: of all locks. */
  constructor(cluster: Pick<Cluster, 'hosts'>, names: readonly string[]) {
    this.#cluster = cluster
    this.#names = names
  }

  /** A client was given the lock. */
  begins(belief: Belief): void {
    const { lock } = belief
    this.grants++
    if (isCountedOn(belief)) {
      const before = this.#told.get(lock.name) ?? 0
      assert(lock.token > before, () => `S2: ${lock.name} was granted with token ${lock.token} after ${before}`)
      this.#told.set(lock.name, lock.token)
    }
    this.#held.push(belief)
    this.check()
  }

  /** A client was told that this request was not granted and does not wait. */
  refused(owner: string): void {
    // The node that answered may be gone since then, but what it had applied is in the logs of the others.
    const lastIndices = this.#cluster.hosts.map(({ member }) => member.node?.replica?.core.raft.log.lastIndex ?? 0)
    const index = Math.max(...lastIndices)
    this.#refused.set(owner, index)
  }

  /** Its client gives it back. */
  ends(lock: Belief['lock']): void {
    this.#held = this.#held.filter((belief) => belief.lock !== lock)
  }

  holds(party: Party): boolean {
    return this.#held.some((belief) => belief.party === party && isCountedOn(belief))
  }

  check(): void {
    this.#held = this.#held.filter((belief) => isCountedOn(belief))
    const byLock = new Map<string, Belief>()
    for (const belief of this.#held) {
      const { name, token } = belief.lock
      const other = byLock.get(name)
      assert(
        other === undefined,
        () =>
          `S1: ${belief.party.name} and ${other?.party.name} count on ${name}, with ${token} and ${other?.lock.token}`,
      )
      byLock.set(name, belief)
    }
    for (const { member } of this.#cluster.hosts) {
      const replica = member.node?.replica ?? null
      if (replica === null || !replica.hasState) continue
      for (const name of this.#names) this.#compare(name, byLock.get(name) ?? null, { member, replica })
    }
  }

  /** With what this node has applied. */
  #compare(name: string, belief: Belief | null, { member, replica }: { member: Member; replica: Replica }): void {
    const { holders, queue } = viewLock(replica.lock, asLockName(name))
    for (const { token, owner } of holders) {
      const isLater = belief !== null && token > belief.lock.token
      assert(!isLater, () => `S1: ${belief?.party.name} counts on ${name}, but ${member.id} shows ${owner} after it`)
      this.#show(name, token, replica.appliedIndex)
    }
    for (const { owner } of [...holders, ...queue]) {
      const isRefused = replica.appliedIndex >= (this.#refused.get(owner ?? '') ?? Infinity)
      assert(!isRefused, () => `${owner} was told that nothing was done, but ${member.id} has its request for ${name}`)
    }
  }

  #show(name: string, token: number, index: number): void {
    const shown = this.#shown.get(name)
    if (shown !== undefined && index < shown.index) return
    assert(token >= (shown?.token ?? 0), () => `S2: ${name} is held with ${token} after ${shown?.token}`)
    this.#shown.set(name, { token, index })
  }
}

/** A paused process cannot be told of a loss, but a look at its clock would show it. A revoked lock counts to its end. */
function isCountedOn({ lock, party }: Belief): boolean {
  return !party.isOver && (!lock.signal.aborted || isRevocation(lock.signal.reason)) && lock.remainingMs() > 0
}
