// The three clients of the lock table model, as immutable data. Each knows its session, its pending attempts, and the
// leases that it believes it holds.
import { assert } from '../../../src/base/assert.ts'
import { asLockName, asNodeId, asRequestId } from '../../../src/base/ids.ts'
import type { ClusterTime, LockName, NodeId, RequestId, SessionId, Token } from '../../../src/base/ids.ts'
import { hasRequestEnded } from '../../../src/lockfsm/state/deadlines.ts'
import type { GrantResult } from '../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { grantOf } from '../../../src/lockfsm/rules/holders.ts'

export interface Client {
  /** Null if its grants have TTLs of their own. */
  readonly session: SessionId | null
  /** Attempts that were not withdrawn, indexed by lock. */
  readonly attempts: readonly (readonly Attempt[])[]
  readonly leases: readonly (Lease | null)[]
}

/** An acquire attempt made since the client's node last restarted. */
interface Attempt {
  readonly number: number
  readonly at: ClusterTime
}

/** A grant that the client has received. It must not end before `until`. */
interface Lease {
  readonly token: Token
  readonly until: number
  /** The number of the attempt that got the grant. */
  readonly number: number
  /** The index of the lock that the request named first. */
  readonly askedAt: number
  /** No renewal moves `until` beyond this. */
  readonly lastUntil: number | null
}

export const locks: readonly LockName[] = ['a', 'b'].map(asLockName)
export const nodes: readonly NodeId[] = ['n1', 'n2'].map(asNodeId)

/**
 * The fixed settings of each client: its node, the TTL of its session or grants, and whether it uses shared mode. In
 * multi-lock models, it requests both locks whenever it requests lock `pairsAt`. One session declares support for
 * revocation, and the other behaves like a 0.2.0 client.
 */
export const profiles = [
  {
    name: 'ann',
    node: 0,
    hasSession: true,
    ttlMs: 8_000,
    shares: true,
    pairsAt: null,
    maxHoldMs: 5_000,
    supportsRevoke: true,
  },
  {
    name: 'bob',
    node: 0,
    hasSession: true,
    ttlMs: 12_000,
    shares: false,
    pairsAt: 0,
    maxHoldMs: 0,
    supportsRevoke: false,
  },
  {
    name: 'cid',
    node: 1,
    hasSession: false,
    ttlMs: 6_000,
    shares: true,
    pairsAt: 1,
    maxHoldMs: 7_000,
    supportsRevoke: false,
  },
] as const

/** The lock delay that all clients use in those of the explorer's worlds that have lock delays. */
export const lockDelayMs = 2_500

export function at<Each>(list: readonly Each[], place: number): Each {
  const each = list[place]
  assert(each !== undefined, `place ${place} exists`)
  return each
}

export function requestIdOf(client: number, lock: number): RequestId {
  return asRequestId(`${at(profiles, client).name}-${at(locks, lock)}`)
}

export function newClient(session: SessionId | null): Client {
  return { session, attempts: locks.map(() => []), leases: locks.map(() => null) }
}

/** Adds a pending attempt. The client's leases do not change until it gets a response. */
export function addAttempt(client: Client, lock: number, attempt: Attempt): Client {
  return { ...client, attempts: client.attempts.with(lock, [...at(client.attempts, lock), attempt]) }
}

/** Withdraws the newest attempt. Its response never reached the client, so any lease from it is dropped. */
export function withdrawAttempt({ session, attempts, leases }: Client, lock: number): Client {
  const own = at(attempts, lock)
  return {
    session,
    attempts: attempts.with(lock, own.slice(0, -1)),
    leases: leases.map((lease) => (lease?.askedAt === lock && lease.number === own.at(-1)?.number ? null : lease)),
  }
}

/**
 * Drops the client's lease on one lock or on all, because a client stops relying on a grant when it sends the release.
 */
export function dropLease(client: Client, lock: number | 'all'): Client {
  return { ...client, leases: client.leases.map((lease, each) => (lock === 'all' || lock === each ? null : lease)) }
}

/** Drops every lease that the client got from its request for this lock. */
export function dropRequestLeases(client: Client, lock: number): Client {
  return { ...client, leases: client.leases.map((lease) => (lease?.askedAt === lock ? null : lease)) }
}

/** Delivers a grant to a client, if the client is still waiting for a response to that attempt. */
export function receiveGrant(client: Client, place: number, grant: GrantResult, attempted: number): Client {
  const lock = locks.findIndex((_, each) => requestIdOf(place, each) === grant.requestId)
  const attempt = lock < 0 ? undefined : at(client.attempts, lock).find(({ number }) => number === attempted)
  if (attempt === undefined) return client
  const leases = client.leases.map((before, each): Lease | null => {
    const part = [grant, ...(grant.others ?? [])].find(({ lock: name }) => name === at(locks, each))
    if (part === undefined) return before
    const { token, validForMs, maxValidForMs } = part
    const until = attempt.at + validForMs
    if (before?.token === token) return { ...before, until: Math.max(before.until, until) }
    const lastUntil = maxValidForMs === undefined ? null : attempt.at + maxValidForMs
    return { token, until, number: attempted, askedAt: lock, lastUntil }
  })
  return { ...client, leases }
}

/** Extends the leases of the client's session or, without a session, its first lease, to at least `until`. */
export function renewed(client: Client, until: number, isCovered: (lease: Lease) => boolean = () => true): Client {
  const first = client.leases.findIndex((lease) => lease !== null)
  const leases = client.leases.map((lease, lock) =>
    lease !== null && isCovered(lease) && (client.session !== null || lock === first)
      ? { ...lease, until: Math.max(lease.until, Math.min(until, lease.lastUntil ?? Infinity)) }
      : lease,
  )
  return { ...client, leases }
}

/** S5, and therefore S1: a client whose lease has not expired really holds the lock. */
export function checkLeases(state: LockState, clients: readonly Client[]): void {
  clients.forEach(({ leases }, place) => {
    leases.forEach((lease, lock) => {
      if (lease === null || lease.until <= state.time) return
      const { name } = at(profiles, place)
      const found = state.locks.get(at(locks, lock))
      const grant = found === undefined ? null : grantOf(found, lease.token)
      const holds = grant !== null && !hasRequestEnded(grant, state.time)
      assert(holds, `${name} no longer holds ${at(locks, lock)}, but may believe so until ${lease.until}`)
    })
  })
}
