// Safety checks of the multiplexed-connection simulation. They compare the locks that clients believe they hold with
// each other and with the nodes' lock tables (S1, S2), and each response with its request.
import type { ExchangeResponse, ExchangeRequest } from '../../../src/client/calls/exchange.ts'
import { assert } from '../../../src/base/assert.ts'
import { isRevocation } from '../../../src/client/shared/errors.ts'
import type { Lock } from '../../../src/client/shared/types.ts'
import { asLockName } from '../../../src/base/ids.ts'
import { viewLock } from '../../../src/lockfsm/views/queries.ts'
import type { Replica } from '../../../src/node/replica.ts'
import type { Member } from '../../../src/testing/member.ts'
import type { Cluster } from './cluster.ts'
import type { VirtualProcess } from './simulated-process.ts'

interface Belief {
  readonly lock: Pick<Lock, 'name' | 'token' | 'signal' | 'remainingMs'>
  readonly party: Pick<VirtualProcess, 'name' | 'hasExited'>
}

export class HolderChecks {
  readonly #cluster: Pick<Cluster, 'hosts'>
  #held: Belief[] = []
  /** For each lock, the highest token that any client has received. */
  readonly #highestTokens = new Map<string, number>()
  /** For each lock, the latest token seen in any node's table, and that node's applied index at the time. */
  readonly #appliedTokens = new Map<string, { readonly token: number; readonly index: number }>()
  /** Requests that were reported to their client as having no effect, with the highest log index at that time. */
  readonly #rejected = new Map<string, number>()
  readonly #names: readonly string[]
  grants = 0

  /** `names` lists all locks of the simulation. */
  constructor(cluster: Pick<Cluster, 'hosts'>, names: readonly string[]) {
    this.#cluster = cluster
    this.#names = names
  }

  /** Records that a client was granted a lock. */
  begins(belief: Belief): void {
    const { lock } = belief
    this.grants++
    if (isReliedOn(belief)) {
      const before = this.#highestTokens.get(lock.name) ?? 0
      assert(lock.token > before, () => `S2: ${lock.name} was granted with token ${lock.token} after ${before}`)
      this.#highestTokens.set(lock.name, lock.token)
    }
    this.#held.push(belief)
    this.check()
  }

  /** Records that a client was told that its request is neither granted nor queued. */
  refused(owner: string): void {
    // The node that responded may have crashed since, but the entries it had applied are in the other nodes' logs.
    const lastIndices = this.#cluster.hosts.map(({ member }) => member.node?.replica?.core.raft.log.lastIndex ?? 0)
    const index = Math.max(...lastIndices)
    this.#rejected.set(owner, index)
  }

  /** Records that the client releases the lock. */
  ends(lock: Belief['lock']): void {
    this.#held = this.#held.filter((belief) => belief.lock !== lock)
  }

  holds(party: VirtualProcess): boolean {
    return this.#held.some((belief) => belief.party === party && isReliedOn(belief))
  }

  check(): void {
    this.#held = this.#held.filter((belief) => isReliedOn(belief))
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

  /** Compares what clients believe about one lock with the lock table of one node. */
  #compare(name: string, belief: Belief | null, { member, replica }: { member: Member; replica: Replica }): void {
    const { holders, queue } = viewLock(replica.lock, asLockName(name))
    for (const { token, owner } of holders) {
      const isLater = belief !== null && token > belief.lock.token
      assert(!isLater, () => `S1: ${belief?.party.name} counts on ${name}, but ${member.id} shows ${owner} after it`)
      this.#recordApplied(name, token, replica.appliedIndex)
    }
    for (const { owner } of [...holders, ...queue]) {
      const isRefused = replica.appliedIndex >= (this.#rejected.get(owner ?? '') ?? Infinity)
      assert(!isRefused, () => `${owner} was told that nothing was done, but ${member.id} has its request for ${name}`)
    }
  }

  #recordApplied(name: string, token: number, index: number): void {
    const shown = this.#appliedTokens.get(name)
    if (shown !== undefined && index < shown.index) return
    assert(token >= (shown?.token ?? 0), () => `S2: ${name} is held with ${token} after ${shown?.token}`)
    this.#appliedTokens.set(name, { token, index })
  }
}

/**
 * Whether the client still relies on the lock. A paused process gets no loss notification, so the remaining time is
 * checked too. A revoked lock stays valid until its deadline.
 */
function isReliedOn({ lock, party }: Belief): boolean {
  return !party.hasExited && (!lock.signal.aborted || isRevocation(lock.signal.reason)) && lock.remainingMs() > 0
}

/**
 * Describes a field in which a response contradicts its request, or returns null. The client would discard such a
 * response and retry, so only checking every exchange reveals that responses were mixed up.
 */
export function findMismatch(request: ExchangeRequest, answer: ExchangeResponse): string | null {
  const requested = { ...fieldsOf(request.body), ...namedIn(request.path) }
  const returned = fieldsOf(answer.body)
  for (const name of ['lock', 'session', 'token', 'requestId']) {
    const [before, after] = [requested[name], returned[name]]
    if (before === undefined || after === undefined || before === null || after === null || before === after) continue
    return `${request.method} ${request.path} with ${name} ${JSON.stringify(before)} was answered for ${JSON.stringify(after)}`
  }
  return null
}

function fieldsOf(body: unknown): Readonly<Record<string, unknown>> {
  return typeof body === 'object' && body !== null ? { ...body } : {}
}

function namedIn(path: string): Readonly<Record<string, string>> {
  const { lock, session, requestId } =
    /^\/v1\/(?:locks\/(?<lock>[^/?]+)(?:\/requests\/(?<requestId>[^/?]+))?|sessions\/(?<session>[^/?]+))/.exec(path)
      ?.groups ?? {}
  return {
    ...(lock === undefined ? {} : { lock: decodeURIComponent(lock) }),
    ...(session === undefined ? {} : { session }),
    ...(requestId === undefined ? {} : { requestId }),
  }
}
