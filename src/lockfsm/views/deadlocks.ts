// Searches for suspected deadlocks: cycles of owners, each of which waits for a lock that the next one holds.
//
// A cycle is only a suspicion. An owner is a name that a client chooses, and by default it names a whole process, whose
// holding task may be unrelated to its waiting task. To keep false alarms rare, the search ignores short waits, owners
// that wait for themselves, and the standbys of elections, jobs and partitions, which wait by design.
import type { LockName, SessionId, Token } from '../../base/ids.ts'
import { memberLockOf } from '../../base/partition-groups.ts'
import { isCooldown } from '../rules/holders.ts'
import { awaitedLocks } from '../rules/multi-lock.ts'
import { identityField, liveHolders, tokenOf } from '../rules/results.ts'
import { hasRequestEnded } from '../state/deadlines.ts'
import type { IdentityField } from '../state/outcome.ts'
import type { LockState, Request } from '../state/state.ts'
import { waitsAfter } from '../state/waiter-index.ts'
import { isElection } from './queries.ts'

export const deadlockLimits = {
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

/** One step of a cycle. The holder's owner is the waiter of the next step. */
export interface DeadlockWait {
  readonly waiter: Party
  readonly lock: LockName
  readonly waitedMs: number
  readonly holder: Party & { readonly token: Token }
}

export interface Deadlocks {
  /** Cycles that have no owner in common. */
  readonly deadlocks: readonly { readonly waits: readonly DeadlockWait[] }[]
  /** Whether the search stopped at one of its limits. */
  readonly isPartial: boolean
}

interface Edge {
  readonly wait: Request
  readonly grant: Request
}

/** For each waiting owner, one edge to each owner that it waits for. */
type Graph = ReadonlyMap<string, ReadonlyMap<string, Edge>>

export function findDeadlocks(state: LockState, isReadable: (lock: LockName) => boolean): Deadlocks {
  const { graph, isPartial } = graphOf(state, isReadable)
  const cycles = cyclesOf(graph)
  const deadlocks = cycles.slice(0, deadlockLimits.cyclesMax).map((cycle) => ({
    waits: cycle.map(({ wait, grant }) => ({
      waiter: partyOf(wait),
      lock: grant.lock.name,
      waitedMs: state.time - wait.since,
      holder: { token: tokenOf(grant), ...partyOf(grant) },
    })),
  }))
  return { deadlocks, isPartial: isPartial || cycles.length > deadlocks.length }
}

function graphOf(state: LockState, isReadable: (lock: LockName) => boolean): { graph: Graph; isPartial: boolean } {
  const { waitedMinMs, stepsMax, holdersPerLockMax } = deadlockLimits
  const graph = new Map<string, Map<string, Edge>>()
  let [steps, isPartial] = [0, false]
  for (const wait of waitsAfter(state, { session: -1, sequence: 0 })) {
    if (++steps > stepsMax) return { graph, isPartial: true }
    const from = keyOf(wait)
    if (from === null || state.time - wait.since < waitedMinMs) continue
    if (hasRequestEnded(wait, state.time) || isStandby(state, wait)) continue
    const edges = graph.get(from) ?? new Map<string, Edge>()
    graph.set(from, edges)
    for (const lock of awaitedLocks(state, wait).filter(({ name }) => isReadable(name))) {
      const holders = liveHolders(state, lock, holdersPerLockMax, holdersPerLockMax)
      steps += holders.length
      isPartial ||= (lock.group?.grants.size ?? 0) > holdersPerLockMax
      for (const grant of holders) {
        const to = isCooldown(grant) ? null : keyOf(grant)
        if (to !== null && to !== from && !edges.has(to)) edges.set(to, { wait, grant })
      }
    }
  }
  return { graph, isPartial }
}

function isStandby(state: LockState, { lock, options, session }: Request): boolean {
  if (options.once !== null || isElection(state, lock)) return true
  const [first] = session?.requests.values() ?? []
  return session !== null && first?.lock.name.endsWith(memberLockOf('', session.id)) === true
}

/** Identifies the owner of a request, or its session if it has none. Null if it has neither. */
function keyOf({ owner, session, options }: Request): string | null {
  if (owner !== null) return JSON.stringify([options.identity, owner])
  return session?.id ?? null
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
