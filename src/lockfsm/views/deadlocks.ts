// Searches for suspected deadlocks: cycles of owners, each of which waits for a lock that the next one holds or is
// first in the queue for.
//
// A cycle is only a suspicion. An owner is a name that a client chooses, and by default it names a whole process, whose
// holding task may be unrelated to its waiting task. To keep false alarms rare, the search ignores short waits, queues
// that move, owners that wait for themselves, and the standbys of elections, jobs and partitions, which wait by design.
//
// Replicas often share a name, so a second search looks among the remaining waiters for cycles of sessions. It cannot
// replace the first, because a process may hold a lock in one session, and wait in another or in none.
import type { LockName, SessionId, Token } from '../../base/ids.ts'
import { memberLockOf } from '../../base/partition-groups.ts'
import { isCompatible, isCooldown } from '../rules/holders.ts'
import { awaitedLocks } from '../rules/multi-lock.ts'
import { identityField, shownHolders, tokenOf } from '../rules/results.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import type { IdentityField } from '../state/outcome.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { waitsAfter } from '../state/waiter-index.ts'
import { isElection } from './queries.ts'
import { whyWithheld } from './withheld.ts'

export const deadlockLimits = {
  /** The least age of a wait, and of the newest grant of its lock. */
  waitedMinMs: 5000,
  /** The most waiters, and pairs of a waiter and a holder, that one search reads. */
  stepsMax: 50_000,
  holdersPerLockMax: 100,
  cyclesMax: 20,
} as const

interface Party extends IdentityField {
  readonly owner: string | null
  readonly session: SessionId | null
}

/** One step of a cycle. The waiter of the next step is `behind` if that is present, and otherwise the holder. */
export interface DeadlockWait {
  readonly waiter: Party
  readonly lock: LockName
  readonly waitedMs: number
  readonly holder: Party & { readonly token: Token }
  readonly behind?: Party
}

export interface Deadlocks {
  /** Cycles that have no waiter in common. */
  readonly deadlocks: readonly { readonly waits: readonly DeadlockWait[] }[]
  /** Whether the search stopped at one of its limits. */
  readonly isPartial: boolean
}

interface Edge {
  readonly wait: Request
  readonly grant: Request
  /** The first waiter of the queue, if the request waits for it and not for the grant. */
  readonly ahead?: Request
}

/** For each waiting party, one edge to each party that it waits for. */
type Graph = ReadonlyMap<string, ReadonlyMap<string, Edge>>

/** Identifies the party to which a request belongs. Null if a search ignores the request. */
type KeyOf = (request: Request) => string | null

interface Search {
  readonly waits: readonly Request[]
  readonly keyOf: KeyOf
  readonly isReadable: (lock: LockName) => boolean
}

/** With `through`, returns only the cycles in which a party waits for that lock. */
export function findDeadlocks(state: LockState, isReadable: Search['isReadable'], through?: LockName): Deadlocks {
  const waits = longWaits(state)
  const ofOwners = graphOf(state, { waits, keyOf: memoize(ownerKey), isReadable })
  const ownerCycles = cyclesOf(ofOwners.graph)
  const reported = new Set(ownerCycles.flat().map(({ wait }) => sessionKey(wait)))
  const remaining = waits.filter((wait) => wait.session !== null && !reported.has(sessionKey(wait)))
  const ofSessions = graphOf(state, { waits: remaining, keyOf: memoize(sessionKey), isReadable })
  const cycles = [...ownerCycles, ...cyclesOf(ofSessions.graph)].filter(
    (cycle) => through === undefined || cycle.some(({ grant }) => grant.lock.name === through),
  )
  const deadlocks = cycles.slice(0, deadlockLimits.cyclesMax).map((cycle) => ({
    waits: cycle.map(({ wait, grant, ahead }) => ({
      waiter: partyOf(wait),
      lock: grant.lock.name,
      waitedMs: state.time - wait.since,
      holder: { token: tokenOf(grant), ...partyOf(grant) },
      ...(ahead !== undefined && { behind: partyOf(ahead) }),
    })),
  }))
  return { deadlocks, isPartial: ofOwners.isPartial || ofSessions.isPartial || cycles.length > deadlocks.length }
}

function graphOf(state: LockState, { waits, keyOf, isReadable }: Search): { graph: Graph; isPartial: boolean } {
  const { stepsMax, holdersPerLockMax } = deadlockLimits
  const waiters = new Set(waits.map(keyOf))
  const elections = new Map<Lock, boolean>()
  const graph = new Map<string, Map<string, Edge>>()
  let steps = 0
  let isPartial = state.waiting > stepsMax
  for (const wait of waits) {
    if (++steps > stepsMax) return { graph, isPartial: true }
    const from = keyOf(wait)
    if (from === null || elections.getOrInsertComputed(wait.lock, (lock) => isElection(state, lock))) continue
    const edges = graph.getOrInsertComputed(from, () => new Map<string, Edge>())
    for (const lock of awaitedLocks(state, wait)) {
      if (!isReadable(lock.name) || !isStalled(state, lock)) continue
      const holders = shownHolders(state, lock, holdersPerLockMax, holdersPerLockMax)
      steps += holders.length
      isPartial ||= (lock.group?.grants.size ?? 0) > holdersPerLockMax
      const grants = holders.filter((grant) => !isCooldown(grant))
      for (const edge of edgesOf(wait, { lock, grants, waiters }, keyOf)) {
        const to = keyOf(edge.ahead ?? edge.grant)
        if (to !== null && to !== from && !edges.has(to)) edges.set(to, edge)
      }
    }
  }
  return { graph, isPartial }
}

/** The waiters that have waited long enough to be suspected, except anonymous ones and the standbys of jobs and partitions. */
function longWaits(state: LockState): readonly Request[] {
  const waits: Request[] = []
  let steps = 0
  for (const wait of waitsAfter(state, { session: -1, sequence: 0 })) {
    if (++steps > deadlockLimits.stepsMax) break
    if (ownerKey(wait) === null) continue
    if (isOld(state, wait) && !hasRequestEnded(wait, state.time) && !isStandby(wait)) waits.push(wait)
  }
  return waits
}

function isOld({ time }: LockState, { since }: Request): boolean {
  return time - since >= deadlockLimits.waitedMinMs
}

function isStandby({ options, session }: Request): boolean {
  if (options.once !== null) return true
  const [first] = session?.requests.values() ?? []
  return session !== null && first?.lock.name.endsWith(memberLockOf('', session.id)) === true
}

/** Whether the lock's holders keep its queue from moving. After a recent grant the queue is only long, and while the
 * lock is withheld it would not move without the holders either. */
function isStalled(state: LockState, { name, holder, group }: Lock): boolean {
  const newest = holder ?? group?.grants.chunks.at(-1)?.at(-1)
  return newest !== undefined && isOld(state, newest) && whyWithheld(state, name) === null
}

interface StalledLock {
  readonly lock: Lock
  readonly grants: readonly Request[]
  /** The parties that have a long wait for any lock. */
  readonly waiters: ReadonlySet<string | null>
}

/** Returns what keeps a waiter from one of its locks. */
function edgesOf(wait: Request, { lock, grants, waiters }: StalledLock, keyOf: KeyOf): readonly Edge[] {
  const { mode, permits, limit } = wait.options
  const isSemaphore = mode === 'permits' && lock.group?.options.mode === 'permits'
  const party = keyOf(wait)
  const own = grants.find((each) => keyOf(each) === party)
  // Each process that uses a busy semaphore holds permits and waits for more, in unrelated tasks.
  if (isSemaphore && own !== undefined) return []
  const ahead = lock.queue.at(0)
  const grant = own ?? grants[0]
  // A request that could join the holders waits only because the first waiter cannot.
  if (isCompatible(lock, wait.options) && ahead !== undefined && grant !== undefined && keyOf(ahead) !== null)
    return [{ wait, grant, ahead }]
  // Any permits will do, so holders that wait for nothing may return enough of them.
  const stuck = grants.filter((each) => waiters.has(keyOf(each)))
  if (isSemaphore && stuck.reduce((sum, { options }) => sum + options.permits, permits) <= limit) return []
  return stuck.map((each) => ({ wait, grant: each }))
}

/** Identifies the owner of a request, or its session if it has none. Null if it has neither. */
function ownerKey({ owner, session, options }: Request): string | null {
  if (owner !== null) return JSON.stringify([options.identity, owner])
  return session?.id ?? null
}

/** Tells the sessions of one owner apart. Nothing does that for its other requests, which may be those of one process. */
function sessionKey(request: Request): string | null {
  return request.session === null ? null : `${request.session.id} ${ownerKey(request)}`
}

/** Every waiter needs the keys of its lock's holders. Building each only once cuts the longest search from 95 to 20 ms. */
function memoize(keyOf: KeyOf): KeyOf {
  const keys = new Map<Request, string | null>()
  return (request) => keys.getOrInsertComputed(request, keyOf)
}

function partyOf({ owner, session, options }: Request): Party {
  return { owner, session: session?.id ?? null, ...identityField(options.identity) }
}

/** A depth-first search without recursion, because a chain of waiters can be longer than the stack. */
function cyclesOf(graph: Graph): readonly (readonly Edge[])[] {
  const cycles: Edge[][] = []
  const visited = new Set<string>()
  const path: { readonly owner: string; readonly edges: Iterator<[string, Edge], undefined>; taken?: Edge }[] = []
  const depths = new Map<string, number>()
  const enter = (owner: string): void => {
    const edges = graph.get(owner)
    if (edges === undefined || visited.has(owner)) return
    visited.add(owner)
    depths.set(owner, path.push({ owner, edges: edges.entries() }) - 1)
  }
  const leaveFrom = (depth: number) => path.splice(depth).filter(({ owner }) => depths.delete(owner))
  for (const root of graph.keys()) {
    enter(root)
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const next = top.edges.next()
      if (next.done === true) {
        leaveFrom(-1)
        continue
      }
      const [owner, edge] = next.value
      top.taken = edge
      const depth = depths.get(owner)
      if (depth === undefined) enter(owner)
      else cycles.push(leaveFrom(depth).flatMap(({ taken }) => taken ?? []))
    }
  }
  return cycles
}
