// Chooses the endpoint for each attempt of a call or renewal, and detects responses from the wrong cluster.
//
// A response may name the leader, and going there directly saves a hop. Such a hint may be wrong, so a call follows at
// most two, and a hinted address that fails is ignored for a time that grows with each failure. Without a hint,
// endpoints that failed recently are tried last.
//
// Responses also list the cluster's members, so that a client outlives the nodes that it was configured with. It uses
// that list only after it has reached a member directly: behind a proxy, the members' addresses may lead nowhere.
//
// Any address may lead to another cluster, whose locks would protect nothing: a leader may advertise 127.0.0.1, or an
// endpoint's address may be reassigned. However, a restore creates a new cluster at the same addresses, and the client
// must follow it.
import { clusterOf } from '../connections/exchange.ts'
import type { ExchangeResponse } from '../connections/exchange.ts'
import { backoffMs } from '../runtime/backoff.ts'
import { originOf } from '../settings/endpoint-list.ts'

/** The maximum number of leader hints that one call follows. */
const hopsMax = 2
/** How long a failed endpoint is tried last, and how long a failed leader hint is first ignored. */
const distrustMs = 30_000
const distrustMaxMs = 960_000
/** The number of hinted addresses to track. It is bounded because hints are untrusted input. */
const distrustedMax = 100
const membersMax = 16
/** The best rank of an endpoint. A configured address that is not a member's may be a proxy, and so stays first. */
const ranks = { configured: 0, learned: 0.1, formerMember: 0.5 }

/** The routing state of one call across its attempts. */
export interface Route {
  hops: number
  last: string | null
  /** The endpoint whose last attempt failed, so that the next attempt prefers another. */
  avoid: string | null
}

interface EndpointState {
  readonly origin: string
  bestRank: number
  /** Whether a response has ever listed this address as a member's. */
  wasMember: boolean
  failedAtMs: number
  /** The cluster ID in this endpoint's last response; null if it had none. */
  cluster: string | null
}

export interface RouterOptions {
  readonly followLeader: boolean
  /** The index of the first endpoint to try. Clients choose it at random, so that they do not all start at one node. */
  readonly startIndex: number
  /**
   * If true, calls rotate among the endpoints while no leader is known, which spreads the load. If false, all calls use
   * one endpoint for as long as it responds.
   */
  readonly roundRobin: boolean
  /** If true, every configured endpoint that is not a member's counts as a former member's. */
  readonly prefersMembers?: boolean
  /** The ID of the cluster behind the endpoints, if it is known. */
  readonly cluster?: string | null
  /** Called when most endpoints report a different cluster ID. All grants of the previous cluster are then void. */
  readonly onClusterChange?: (cluster: string) => void
  /** Called when a response lists other members than before. See `setMembers`. */
  readonly onMembers?: (members: string) => void
}

interface Distrust {
  readonly untilMs: number
  readonly failures: number
}

/** Parses an address from a response; null if it must not be used. If all endpoints use TLS, so must this one. */
function parseHint(hint: string | null, origins: readonly string[]): string | null {
  const address = hint === null ? null : originOf(hint)
  const isTlsOnly = origins.every((origin) => origin.startsWith('https:'))
  return isTlsOnly && address?.startsWith('https:') === false ? null : address
}

function endpointAt(origin: string, bestRank: number, wasMember = true): EndpointState {
  return { origin, bestRank, wasMember, failedAtMs: -Infinity, cluster: null }
}

function findEndpoint(endpoints: readonly EndpointState[], origin: string): EndpointState | undefined {
  for (const endpoint of endpoints) if (endpoint.origin === origin) return endpoint
  return undefined
}

function countInCluster(endpoints: readonly EndpointState[], cluster: string): number {
  return endpoints.filter((endpoint) => endpoint.cluster === cluster).length
}

/** All times passed to this class must come from the same monotonic clock. */
export class Router {
  readonly #origins: readonly string[]
  readonly #configured: readonly EndpointState[]
  /** The configured endpoints, followed by the learned ones. */
  #endpoints: readonly EndpointState[]
  /** The member list in use; null until the client has reached a member directly. */
  #members: string | null = null
  readonly #onMembers: RouterOptions['onMembers']
  readonly #followLeader: boolean
  readonly #roundRobin: boolean
  /** The endpoints that sent `Retry-After`, and the time until which each is avoided. */
  readonly #busyUntilMs = new Map<string, number>()
  readonly #distrusted = new Map<string, Distrust>()
  #nextIndex: number
  /** The header value from which `#leader` was parsed. */
  #hint: string | null = null
  #leader: string | null = null
  #cluster: string | null
  readonly #onClusterChange: (cluster: string) => void
  #lastResponder: string | null = null
  /** Set by every response. The owner may clear it, to detect an idle period. */
  hasResponse = false

  constructor(
    origins: readonly string[],
    {
      followLeader,
      startIndex,
      roundRobin,
      prefersMembers = false,
      cluster = null,
      onClusterChange = () => {},
      onMembers,
    }: RouterOptions,
  ) {
    this.#origins = origins
    this.#configured = origins.map((origin) => endpointAt(origin, ranks.configured, prefersMembers))
    this.#endpoints = this.#configured
    this.#onMembers = onMembers
    this.#cluster = cluster
    this.#onClusterChange = onClusterChange
    this.#followLeader = followLeader
    this.#roundRobin = roundRobin
    this.#nextIndex = startIndex
  }

  get count(): number {
    return this.#endpoints.length
  }

  /** The configured and learned endpoints: the one that responded most recently first, and former members last. */
  get origins(): readonly string[] {
    const rankOf = ({ origin, bestRank }: EndpointState): number => (origin === this.#lastResponder ? -1 : bestRank)
    return this.#endpoints.toSorted((a, b) => rankOf(a) - rankOf(b)).map(({ origin }) => origin)
  }

  next(route: Route, nowMs: number): string {
    const chosen = this.#leaderFor(route, nowMs) ?? this.#pickEndpoint(route, nowMs)
    route.last = chosen
    return chosen
  }

  /** How long to wait until some endpoint's `Retry-After` has passed; 0 if one is available now. */
  pauseMs(nowMs: number): number {
    let pauseMs = Infinity
    for (const { origin, bestRank } of this.#endpoints)
      if (bestRank !== ranks.formerMember) pauseMs = Math.min(pauseMs, this.#busyMs(origin, nowMs))
    return pauseMs
  }

  /**
   * The ID of the first cluster that responded, or of the one that most endpoints have reported since; null if unknown.
   */
  get cluster(): string | null {
    return this.#cluster
  }

  /**
   * Whether the response came from another cluster and must be ignored. Once more than half of the configured endpoints report the
   * same new cluster ID, the client switches to that cluster.
   */
  isForeign(origin: string, response: Pick<ExchangeResponse, 'cluster' | 'body'>): boolean {
    const cluster = clusterOf(response)
    const endpoint = findEndpoint(this.#configured, origin)
    if (endpoint === undefined) return cluster !== this.#cluster
    endpoint.cluster = cluster
    // Some proxies strip the header with the cluster ID.
    if (cluster === null || cluster === this.#cluster) return false
    const named = countInCluster(this.#configured, cluster)
    if (this.#cluster !== null && named <= this.#configured.length / 2) return true
    this.moveTo(cluster)
    return false
  }

  /** The leader's address according to the last response. */
  get leader(): string | null {
    return this.#leader
  }

  /** Whether the client follows leader hints and the last response named this address as the leader. */
  isLeader(origin: string): boolean {
    return this.#followLeader && origin === this.#leader
  }

  moveTo(cluster: string): void {
    const before = this.#cluster
    this.#cluster = cluster
    if (before === null || before === cluster) return
    this.#hint = null
    this.#leader = null
    this.setMembers(null)
    this.#onClusterChange(cluster)
  }

  /** Adopts a value of `Holdfast-Members`. */
  setMembers(members: string | null): void {
    this.#members = members
    const listed = new Set(members?.split(',', membersMax).flatMap((url) => parseHint(url, this.#origins) ?? []))
    for (const endpoint of this.#configured) {
      const isMember = listed.has(endpoint.origin)
      if (isMember) endpoint.wasMember = true
      endpoint.bestRank = endpoint.wasMember && !isMember && listed.size > 0 ? ranks.formerMember : ranks.configured
    }
    const learned = [...listed]
      .filter((origin) => !this.#origins.includes(origin))
      .map((origin) => findEndpoint(this.#endpoints, origin) ?? endpointAt(origin, ranks.learned))
    this.#endpoints = [...this.#configured, ...learned]
  }

  recordResponse(origin: string, { leader: hint, members }: Pick<ExchangeResponse, 'leader' | 'members'>): void {
    this.hasResponse = true
    const isNew = this.#followLeader && members !== undefined && members !== this.#members
    if (isNew && (this.#members !== null || members.split(',').includes(origin))) {
      this.setMembers(members)
      this.#onMembers?.(members)
    }
    if (this.#distrusted.size > 0) this.#distrusted.delete(origin)
    const endpoint = findEndpoint(this.#endpoints, origin)
    if (endpoint !== undefined) {
      endpoint.failedAtMs = -Infinity
      this.#lastResponder = origin
    }
    if (hint === this.#hint) return
    this.#hint = hint
    this.#leader = parseHint(hint, this.#origins)
  }

  recordFailure(origin: string, nowMs: number): void {
    const endpoint = findEndpoint(this.#endpoints, origin)
    if (endpoint !== undefined) endpoint.failedAtMs = nowMs
    if (origin === this.#leader) this.#distrust(origin, nowMs)
  }

  /** Records that the endpoint is overloaded and sent `Retry-After`. */
  recordOverload(origin: string, { untilMs }: { untilMs: number }): void {
    if (this.#busyUntilMs.size >= distrustedMax) this.#busyUntilMs.clear()
    this.#busyUntilMs.set(origin, untilMs)
  }

  #leaderFor(route: Route, nowMs: number): string | null {
    const leader = this.#leader
    if (!this.#followLeader || leader === null || this.#busyMs(leader, nowMs) > 0) return null
    const distrust = this.#distrusted.get(leader)
    if (distrust !== undefined && nowMs < distrust.untilMs) return null
    if (leader === route.avoid) return null
    if (leader === route.last) return leader
    if (route.hops === hopsMax) return null
    route.hops++
    return leader
  }

  #pickEndpoint(route: Route, nowMs: number): string {
    const count = this.#endpoints.length
    let best: EndpointState | undefined
    let bestAt = 0
    let bestRank = Infinity
    for (let step = 0; step < count; step++) {
      const at = (this.#nextIndex + step) % count
      const endpoint = this.#endpoints[at]
      if (endpoint === undefined) continue
      const rank = this.#rank(endpoint, route, nowMs)
      if (rank >= bestRank) continue
      best = endpoint
      bestAt = at
      bestRank = rank
    }
    this.#nextIndex = this.#roundRobin ? (this.#nextIndex + 1) % count : bestAt
    if (best === undefined) throw new Error('there is no endpoint')
    return best.origin
  }

  /**
   * Ranks an endpoint; the lowest rank is tried first. From worst to best: overloaded endpoints, the one that just
   * failed this call, those that failed recently (the more recently, the worse), and all others. An endpoint
   * recovers from a failure only up to its `bestRank`.
   */
  #rank({ origin, bestRank, failedAtMs }: EndpointState, route: Route, nowMs: number): number {
    const isBusy = this.#busyMs(origin, nowMs) > 0
    const sinceFailureMs = nowMs - failedAtMs
    const lateness = sinceFailureMs >= distrustMs ? 0 : 1 - sinceFailureMs / distrustMs
    return (isBusy ? 4 : 0) + (origin === route.avoid ? 2 : 0) + Math.max(bestRank, lateness)
  }

  #busyMs(origin: string, nowMs: number): number {
    const untilMs = this.#busyUntilMs.get(origin)
    if (untilMs === undefined) return 0
    if (untilMs > nowMs) return untilMs - nowMs
    this.#busyUntilMs.delete(origin)
    return 0
  }

  #distrust(origin: string, nowMs: number): void {
    const known = this.#distrusted.get(origin)
    // Concurrent calls to a dead leader fail together. Count them as one failure.
    if (known !== undefined && nowMs < known.untilMs) return
    const failures = (known?.failures ?? 0) + 1
    this.#distrusted.delete(origin)
    const [oldest] = this.#distrusted.keys()
    if (oldest !== undefined && this.#distrusted.size >= distrustedMax) this.#distrusted.delete(oldest)
    const untilMs = nowMs + backoffMs({ firstMs: distrustMs, maxMs: distrustMaxMs }, failures - 1)
    this.#distrusted.set(origin, { untilMs, failures })
  }
}
