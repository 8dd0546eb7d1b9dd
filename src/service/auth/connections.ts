// Counts the client connections of all transports, because they share the file descriptors and the memory of the
// process. A connection is anonymous until a caller authenticates on it. It then counts toward the quota of the last
// identity that used it, which matters if a proxy sends the requests of several identities over one connection.
//
// Anonymous connections and those beyond a quota only borrow the room that is free. They reduce no identity's quota, and
// are closed when a new connection needs the room: first those beyond a quota, because any anonymous one may be a
// well-behaved client that is about to log in.
import type { ProblemDetails } from '../../api/problem.ts'
import { EvictionQueue } from '../core/eviction-queue.ts'
import type { ClientSocket } from '../core/eviction-queue.ts'
import type { Pool } from '../core/pool.ts'
import type { Authorizer, Caller } from './authorizer.ts'
import type { Quotas } from './quotas.ts'

export class Connections {
  /** The connections that were rejected or closed because of the maximum or a quota. Transports add their own. */
  rejected = 0
  readonly #authorizer: Authorizer
  readonly #quotas: Quotas
  readonly #pool: Pool
  // Each counted connection is in exactly one of these three.
  readonly #identities = new Map<ClientSocket, string>()
  readonly #anonymous = new EvictionQueue()
  readonly #overQuota = new EvictionQueue()

  constructor(authorizer: Authorizer, quotas: Quotas) {
    this.#authorizer = authorizer
    this.#quotas = quotas
    this.#pool = quotas.pools.connections
  }

  get count(): number {
    return this.#identities.size + this.#anonymous.size + this.#overQuota.size
  }

  /** Infinity if there is no limit. */
  get max(): number {
    return this.#pool.max
  }

  /** Counts a new connection until it closes. Returns false, and does not count it, if the node has no room. */
  add(socket: ClientSocket): boolean {
    if (this.count >= this.max && !this.#makeRoom()) return false
    this.#anonymous.add(socket)
    socket.once('close', () => this.#leave(socket))
    return true
  }

  /**
   * Counts the connection toward the caller's quota. Returns a rejection if that is used up. The transport must then
   * serve at most a renewal or a release, and close the connection.
   */
  assign(socket: ClientSocket, caller: Caller): ProblemDetails | null {
    const identity = this.#authorizer.authenticate(caller).identity?.name
    if (identity === undefined || this.#identities.get(socket) === identity) return null
    const wasOverQuota = this.#overQuota.has(socket)
    if (!wasOverQuota && !this.#anonymous.has(socket) && !this.#identities.has(socket)) return null
    this.#leave(socket)
    const problem = this.#quotas.rejectionFor(identity, 'connections')
    if (problem === null) {
      this.#identities.set(socket, identity)
      this.#pool.add(identity, 1)
    } else {
      this.#overQuota.add(socket)
      if (!wasOverQuota) this.rejected++
    }
    return problem
  }

  /** While quotas are not enforced, an anonymous connection may belong to any client, and is kept. */
  #makeRoom(): boolean {
    if (this.#overQuota.evict()) return true
    if (!this.#quotas.isEnforced || !this.#anonymous.evict()) return false
    this.rejected++
    return true
  }

  #leave(socket: ClientSocket): void {
    this.#anonymous.delete(socket)
    this.#overQuota.delete(socket)
    const identity = this.#identities.get(socket)
    if (identity === undefined) return
    this.#identities.delete(socket)
    this.#pool.add(identity, -1)
  }
}
