// Counts the client connections of all transports, because they share the file descriptors of the process. A connection
// is anonymous until a caller authenticates on it. It then counts toward the quota of the last identity that used it,
// which matters if a proxy sends the requests of several identities over one connection.
import type { ProblemDetails } from '../../api/problem.ts'
import { isAtQuota } from '../../base/quota.ts'
import type { Pool } from '../core/pool.ts'
import type { Authorizer, Caller } from './authorizer.ts'
import type { Quotas } from './quotas.ts'

/** The part of a socket that the count needs. */
export interface ClientSocket {
  once(event: 'close', listener: () => void): unknown
  destroy(): unknown
}

export class Connections {
  readonly #authorizer: Authorizer
  readonly #quotas: Quotas
  readonly #pool: Pool
  readonly #identities = new Map<ClientSocket, string | null>()
  /** Oldest first. */
  readonly #anonymous = new Set<ClientSocket>()

  constructor(authorizer: Authorizer, quotas: Quotas) {
    this.#authorizer = authorizer
    this.#quotas = quotas
    this.#pool = quotas.pools.connections
  }

  get count(): number {
    return this.#pool.total
  }

  /** Infinity if there is no limit. */
  get max(): number {
    return this.#pool.max
  }

  /**
   * Counts a new connection until it closes. Returns false, and does not count it, if the node has no room.
   *
   * Every caller begins without an identity, so the quota of anonymous connections cannot reject new ones. The oldest is
   * closed instead.
   */
  add(socket: ClientSocket): boolean {
    if (this.#quotas.isEnforced && isAtQuota(this.#pool.usageOf(null))) this.#closeOldestAnonymous()
    if (this.count >= this.max) return false
    this.#enter(socket, null)
    socket.once('close', () => this.#leave(socket))
    return true
  }

  /**
   * Counts the connection toward the caller's quota. Returns a rejection if that is used up. The transport must then
   * serve at most a renewal or a release, and close the connection.
   */
  assign(socket: ClientSocket, caller: Caller): ProblemDetails | null {
    const identity = this.#authorizer.authenticate(caller).identity?.name
    if (identity === undefined) return null
    const previous = this.#identities.get(socket)
    if (previous === identity || previous === undefined) return null
    this.#leave(socket)
    const problem = this.#quotas.rejectionFor(identity, 'connections')
    this.#enter(socket, problem === null ? identity : null)
    return problem
  }

  #closeOldestAnonymous(): void {
    const [oldest] = this.#anonymous
    if (oldest === undefined) return
    this.#leave(oldest)
    oldest.destroy()
  }

  #enter(socket: ClientSocket, identity: string | null): void {
    this.#identities.set(socket, identity)
    if (identity === null) this.#anonymous.add(socket)
    this.#pool.add(identity, 1)
  }

  #leave(socket: ClientSocket): void {
    const identity = this.#identities.get(socket)
    if (identity === undefined) return
    this.#identities.delete(socket)
    this.#anonymous.delete(socket)
    this.#pool.add(identity, -1)
  }
}
