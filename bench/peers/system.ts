// The interface that each system in the comparison implements: a running cluster, and clients that acquire and release
// locks.

export interface Contender {
  readonly name: string
  /** The supported connection modes. The comparison reports the fastest. */
  readonly modes: readonly string[]
  /** The connection modes in which clients can also queue for one lock. */
  readonly queueModes: readonly string[]
  /** The Debian package to install, and a file that shows that it is installed; null if nothing is needed. */
  readonly needs: { readonly package: string; readonly file: string } | null
  /** Whether the system is JIT-compiled, and so needs a warm-up to reach its normal speed. */
  readonly needsWarmUp: boolean
  start(): Promise<System>
}

export interface System extends AsyncDisposable {
  /** Process IDs of all servers. */
  readonly pids: readonly number[]
  connect(clients: number, mode: string): Promise<ClientGroup>
  /** Returns the total number of fsyncs that the servers report, or NaN if they do not count them. */
  syncs(): Promise<number>
}

export interface ClientGroup extends AsyncDisposable {
  readonly clients: readonly LockingClient[]
}

export interface LockingClient {
  /** Acquires and releases one of the client's own locks, selected by `turn`. Throws if either step fails. */
  pair(turn: number): Promise<void>
  /** Queues for the lock shared by all clients and releases it immediately. Absent if the system has no queue. */
  contendedPair?(): Promise<void>
}

export const locksOfClient = 16
export const host = '127.0.0.1'

export const atLeader = 'at the leader'
export const spread = 'spread'

/** Picks the server for a client: the leader, or round-robin starting with the followers. */
export function serverOf<Server>(
  index: number,
  mode: string,
  { servers, leader }: { servers: readonly Server[]; leader: Server },
): Server {
  if (mode !== spread) return leader
  const followersFirst = [...servers.filter((server) => server !== leader), leader]
  return followersFirst[index % servers.length] ?? leader
}
