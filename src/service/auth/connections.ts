// Counts the client connections of all transports, because they share the file descriptors and the memory of the
// process. A connection is anonymous until a caller authenticates on it. It then counts toward the quota of the last
// identity that used it, which matters if a proxy sends the requests of several identities over one connection.
//
// Anonymous connections and those beyond a quota only borrow the room that is free. They reduce no identity's quota, and
// are closed when a new connection needs the room: first those beyond a quota, because any anonymous one may be a
// well-behaved client that is about to log in.
//
// Notice streams borrow room too. They are only advice, so they go first, long before any other connection is rejected.
import type { ProblemDetails } from '../../api/problem.ts'
import { isAtQuota, quotaOf } from '../../base/quota.ts'
import { EvictionQueue } from '../core/eviction-queue.ts'
import type { ClientSocket } from '../core/eviction-queue.ts'
import type { Pool } from '../core/pool.ts'
import type { Authorizer, Caller } from './authorizer.ts'
import { NoticeConnections } from './notice-connections.ts'
import type { Shed } from './notice-connections.ts'
import type { Quotas } from './quotas.ts'

/** Notice streams are shed before this share of a limit is in use, at which operators would be alerted. */
const noticesShedShare = 0.8
/** They are accepted only up to this share, so that a shed stream does not return and displace another. */
const noticesAcceptedShare = 0.7

export class Connections {
  /** The connections that were rejected or closed because of the maximum or a quota. Transports add their own. */
  rejected = 0
  readonly #authorizer: Authorizer
  readonly #quotas: Quotas
  readonly #pool: Pool
  // Each counted connection is in exactly one of these four.
  readonly #identities = new Map<ClientSocket, string>()
  readonly #anonymous = new EvictionQueue()
  readonly #overQuota = new EvictionQueue()
  readonly #notices = new NoticeConnections()

  constructor(authorizer: Authorizer, quotas: Quotas) {
    this.#authorizer = authorizer
    this.#quotas = quotas
    this.#pool = quotas.pools.connections
  }

  get count(): number {
    return this.#identities.size + this.#anonymous.size + this.#overQuota.size + this.#notices.size
  }

  get noticeStreamsShed(): number {
    return this.#notices.shedCount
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
    if (this.count >= this.max * noticesShedShare) this.#notices.shedOfLargest()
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
      this.#shedNoticesOf(identity)
    } else {
      this.#overQuota.add(socket)
      if (!wasOverQuota) this.rejected++
    }
    return problem
  }

  /** Returns the rejection of a new notice stream, whose connection is already counted, or null if there is room. */
  rejectionOfNotices(identity: string | null): ProblemDetails | null {
    const streams = this.#notices.usageOf(identity)
    if (this.count > this.max * noticesAcceptedShare || streams.total >= streams.max)
      return noRoomForNotices('this node')
    if (identity === null || !this.#quotas.isEnforced) return null
    const isNearQuota = this.#shareOfQuota(identity) > noticesAcceptedShare || isAtQuota(streams)
    return isNearQuota ? noRoomForNotices(identity) : null
  }

  /** From now on, the connection counts toward no quota, and `shed` is called when its room is needed. */
  lendToNotices(socket: ClientSocket, identity: string | null, shed: Shed): void {
    if (!this.#identities.has(socket) && !this.#anonymous.has(socket)) return
    this.#leave(socket)
    this.#notices.add(socket, identity, shed)
  }

  /** The connections of other identities may have reduced the quota, so several streams may have to go. */
  #shedNoticesOf(identity: string): void {
    if (!this.#quotas.isEnforced) return
    while (this.#shareOfQuota(identity) >= noticesShedShare) if (!this.#notices.shedOf(identity)) return
  }

  /** Includes the identity's notice streams. */
  #shareOfQuota(identity: string): number {
    const usage = this.#pool.usageOf(identity)
    return (usage.own + this.#notices.usageOf(identity).own) / quotaOf(usage)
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
    this.#notices.delete(socket)
    const identity = this.#identities.get(socket)
    if (identity === undefined) return
    this.#identities.delete(socket)
    this.#pool.add(identity, -1)
  }
}

function noRoomForNotices(user: string): ProblemDetails {
  const detail = `nothing was done: ${user} has no connection to spare for a notice stream. Locks work without one`
  return { code: 'overloaded', detail }
}
