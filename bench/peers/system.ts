// The interface that each system in the comparison implements: a running cluster, and clients that acquire and release
// locks.
import type { Network } from '../cluster.ts'
import type { Address } from '../connection.ts'

export interface Contender<Cluster extends System = System> {
  readonly name: string
  /** The ways to connect that are measured. The first is the library that a Node.js application would use. */
  readonly modes: readonly [string, ...string[]]
  /** The ways to connect that are measured with all clients queued for one lock. */
  readonly queueModes: readonly string[]
  /** The Debian package to install, and a file that shows that it is installed; null if nothing is needed. */
  readonly needs: { readonly package: string; readonly file: string } | null
  /** Whether the system is JIT-compiled, and so needs a long warm-up to reach its normal speed. */
  readonly isJitCompiled: boolean
  start(network?: Network): Promise<Cluster>
}

export interface Callers {
  readonly clients: number
  readonly mode: string
  /** Whether they will queue for one lock. A thin driver then gives each its own connection and session. */
  readonly isContended?: boolean
  /** The node that they call. A system without a leader ignores it. */
  readonly at: 'leader' | 'follower'
  /** The first segment of their lock names. */
  readonly prefix: string
}

export interface System extends AsyncDisposable {
  /** Process IDs of all servers. */
  readonly pids: readonly number[]
  connect(callers: Callers): Promise<ClientGroup>
  /** Returns the total number of fsyncs that the servers report, or NaN if they do not count them. */
  syncs(): Promise<number>
}

/** A system that replicates its locks from a leader to followers. */
export interface ReplicatedSystem extends System {
  /** The addresses for clients, in the order of `pids`. */
  readonly addresses: readonly Address[]
  /** Opens sessions at the leader, each on its own connection. They last for `sessionSeconds` without renewal. */
  openSessions(count: number): Promise<readonly Session[]>
  /** Returns the leader's position in `pids`, and in the ports that the `Network` was given. */
  leaderIndex(): Promise<number>
  leaderAddress(): Promise<Address>
  /** Returns a count that grows by one with each election. */
  elections(): Promise<number>
  follower(): Promise<Follower>
}

export interface Session {
  /** Acquires a free lock and keeps it. Throws if that fails. */
  acquire(lock: string): Promise<void>
  /** Closes the connection. The session keeps its locks. */
  disconnect(): void
}

export interface Follower {
  /** Returns the ID of the current process. */
  pid(): number
  /** Sends SIGTERM and waits until the process has exited. */
  stop(): Promise<void>
  start(): void
  /** Reads a lock linearizably over a new connection to this server. Throws if it cannot serve the read yet. */
  isHeld(lock: string): Promise<boolean>
}

export interface ClientGroup extends AsyncDisposable {
  readonly clients: readonly LockingClient[]
}

export interface LockingClient {
  /** Acquires and releases one of the client's own locks, selected by `turn`. Throws if either step fails. */
  pair(turn: number): Promise<void>
  /** Queues for the lock shared by all clients and releases it after `whileHeld`. Absent if the system has no queue. */
  contendedPair?(whileHeld?: WhileHeld): Promise<void>
}

export type WhileHeld = () => Promise<void>

export const locksOfClient = 16
export const host = '127.0.0.1'
export const sessionSeconds = 3600
/** The first segment of the names of a group's members. Sessions can acquire locks below it in every system. */
export const groupDirectory = 'group'

export const byThinDriver = 'thin driver'
/** The number of connections that a thin driver's callers share. */
export const sharedConnections = 16

export function ownLock(prefix: string, caller: number, turn: number): string {
  return `${prefix}/client-${caller}-job-${turn % locksOfClient}`
}

export function sharedLock(prefix: string): string {
  return `${prefix}/one`
}

/** Returns the leader, or the first of the other nodes. */
export function nodeAt<Node>(at: Callers['at'], leader: Node, nodes: readonly Node[]): Node {
  return at === 'leader' ? leader : (nodes.find((node) => node !== leader) ?? leader)
}
