// Picks the targets of commands from the records of a lock table, so that most commands meet a live record, in whatever
// state the history has left it. Some get a target that has ended or never existed.
import { asLockName, asSessionId, asToken } from '../../../../src/base/ids.ts'
import type { LockName, SessionId } from '../../../../src/base/ids.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { CommandId, NamedGrant } from '../../../../src/lockfsm/state/command.ts'
import { hasRequestEnded } from '../../../../src/lockfsm/state/deadlines.ts'
import { answeredAttemptsOf } from '../../../../src/lockfsm/state/state.ts'
import type { LockState, Request, Session } from '../../../../src/lockfsm/state/state.ts'
import type { Random } from '../../../support/random.ts'

/** The lock whose grants only keep the table busy (history.ts). No command is aimed at them. */
export const clogLock = 'z'

/** All holders and waiters, oldest first. */
export function requestsIn({ sessions, sessionless }: LockState): readonly Request[] {
  const requests = [...sessionless.values()]
  for (const session of sessions.values()) requests.push(...session.requests.values())
  return requests.sort((a, b) => a.sequence - b.sequence)
}

export function sessionsIn({ sessions }: LockState): readonly Session[] {
  return [...sessions.values()].sort((a, b) => a.sequence - b.sequence)
}

export class Targets {
  readonly #random: Random
  readonly #locks: readonly LockName[]
  readonly #table: { readonly state: LockState }
  /** The grants that earlier commands have named. Many of them have ended. */
  readonly #namedGrants: NamedGrant[] = []

  constructor(table: { readonly state: LockState }, locks: readonly string[], random: Random) {
    this.#table = table
    this.#locks = locks.map(asLockName)
    this.#random = random
  }

  /** Prefers the last items, so that several commands in a row meet the same record. */
  recent<Item>(items: readonly Item[]): Item | undefined {
    return items.at(-1 - (Math.floor(this.#random.exponential(2)) % items.length))
  }

  lock(): LockName {
    return this.#random.pick(this.#locks)
  }

  session(): SessionId {
    const { state } = this.#table
    const live = this.#random.chance(0.95) ? this.recent(sessionsIn(state)) : undefined
    return live?.id ?? asSessionId(`s-${state.nextSequence - this.#random.whole(0, 5)}`)
  }

  /** During a backlog, this is often a request that has ended but is not removed yet, or one that waits. */
  request(): Request | undefined {
    const { state } = this.#table
    const requests = requestsIn(state).filter(({ lock }) => lock.name !== clogLock)
    const delicate = requests.filter((request) => request.token === null || hasRequestEnded(request, state.time))
    return this.recent(hasBacklog(state) && delicate.length > 0 && this.#random.chance(0.7) ? delicate : requests)
  }

  /** The request that lists this command among its attempts. */
  requestOf({ node, number }: CommandId): Request | undefined {
    const attemptsOf = (request: Request) => [...request.attempts, ...answeredAttemptsOf(request)]
    return requestsIn(this.#table.state).find((request) =>
      attemptsOf(request).some((attempt) => attempt.node === node && attempt.number === number),
    )
  }

  grant(): NamedGrant {
    const { state } = this.#table
    const holder = this.recent(requestsIn(state).filter(({ lock, token }) => token !== null && lock.name !== clogLock))
    if (holder !== undefined && holder.token !== null && this.#random.chance(0.8)) {
      const grant = { lock: holder.lock.name, token: holder.token }
      this.#namedGrants.push(grant)
      return grant
    }
    const guessed = { lock: this.lock(), token: asToken(state.nextToken - this.#random.whole(0, 3)) }
    return (this.#random.chance(0.5) ? this.recent(this.#namedGrants) : undefined) ?? guessed
  }

  /** The session that a caller names with a token: none, the holder's, or another. */
  sessionOf({ token }: NamedGrant): SessionId | null {
    const holder = requestsIn(this.#table.state).find((request) => request.token === token)
    const own = holder?.session?.id ?? null
    return this.#random.chance(0.1) ? this.session() : this.#random.pick([null, own])
  }
}
