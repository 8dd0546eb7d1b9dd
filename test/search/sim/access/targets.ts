// Chooses what a call addresses. It looks into the lock table, so every caller knows the tokens, sessions and request IDs of all
// others, and only access control keeps them apart.
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import type { LockState, Request } from '../../../../src/lockfsm/state/state.ts'
import type { Random } from '../../../support/random.ts'
import type { Principal } from './policy.ts'
import { lockNames } from './secrets.ts'
import type { Secrets } from './secrets.ts'
import type { SessionLocks } from './session-locks.ts'

export class Targets {
  readonly random: Random
  readonly secrets: Secrets
  /** The identity for which the caller's key was made. */
  readonly identity: string | null
  /** Whether all chosen requests and sessions are the caller's own. */
  areOwn = true
  readonly #table: LockState
  readonly #sessionLocks: SessionLocks
  readonly #caller: Principal

  constructor(deps: {
    random: Random
    secrets: Secrets
    identity: string | null
    table: LockState
    sessionLocks: SessionLocks
    caller: Principal
  }) {
    this.random = deps.random
    this.secrets = deps.secrets
    this.identity = deps.identity
    this.#table = deps.table
    this.#sessionLocks = deps.sessionLocks
    this.#caller = deps.caller
  }

  /** Prefers the locks that the caller may hold, because a denied call reaches little code. */
  lock(): string {
    return this.#preferring(lockNames, (lock) => this.#caller.may('hold', lock)) ?? ''
  }

  several<Item>(draw: () => Item, keyOf: (item: Item) => string = String): readonly Item[] {
    const items = Array.from({ length: this.random.whole(2, 3) }, draw)
    return [...new Map(items.map((item) => [keyOf(item), item])).values()]
  }

  grant(): { readonly lock: string; readonly token: number } {
    const grant = this.#oneOf([...this.#table.locks.values()].flatMap(holdersIn))
    return { lock: grant?.lock.name ?? this.lock(), token: grant?.token ?? this.#table.nextToken }
  }

  request(): { readonly lock: string; readonly requestId: string; readonly session: string | undefined } {
    const request = this.#oneOf(requestsIn(this.#table))
    const requestId = /secret-\d+/.exec(request?.id ?? '')?.[0] ?? 'an-unknown-request'
    return { lock: request?.lock.name ?? this.lock(), requestId, session: request?.session?.id }
  }

  session(): string {
    const session = this.#preferring([...this.#table.sessions.values()], ({ identity }) => identity === this.identity)
    this.areOwn &&= session?.identity === this.identity
    return session?.id ?? 'unknown'
  }

  job(): string {
    return this.#preferring([...this.#table.jobs.byName.keys()], (job) => this.#caller.may('hold', job)) ?? this.lock()
  }

  /** A text for callers that may read one of these locks. */
  label(...locks: readonly string[]): string {
    return this.secrets.create((who) => locks.some((lock) => who.may('read', lock)))
  }

  sometimes<Value>(draw: () => Value, probability = 0.3): Value | undefined {
    return this.random.chance(probability) ? draw() : undefined
  }

  /** Whether the session with this name has had a request for a lock that the principal may read. */
  showsLockTo(who: Principal, sessionName: string): boolean {
    return this.#sessionLocks.of(sessionName).some((lock) => who.may('read', lock))
  }

  #oneOf(requests: readonly Request[]): Request | undefined {
    const isOwn = ({ options }: Request): boolean => options.identity === this.identity
    const isInScope = ({ lock }: Request): boolean => this.#caller.may('hold', lock.name)
    const request = this.#preferring(requests, this.random.pick([isOwn, isInScope]))
    this.areOwn &&= request !== undefined && isOwn(request)
    return request
  }

  #preferring<Item>(items: readonly Item[], isPreferred: (item: Item) => boolean): Item | undefined {
    const preferred = items.filter(isPreferred)
    if (preferred.length > 0 && this.random.chance(0.7)) return this.random.pick(preferred)
    return items.length === 0 ? undefined : this.random.pick(items)
  }
}

export function requestsIn({ sessionless, sessions }: LockState): readonly Request[] {
  return [...sessionless.values(), ...[...sessions.values()].flatMap(({ requests }) => [...requests.values()])]
}
