// The configurable limits and timeouts of the Raft core.

/** Times in milliseconds. */
export interface RaftOptions {
  readonly heartbeatMs: number
  readonly electionTimeoutMinMs: number
  readonly electionTimeoutMaxMs: number
  /** Payload bytes of one AppendEntries, unless a single entry is larger. */
  readonly appendBytesMax: number
  /**
   * Limits on unacknowledged messages and bytes per peer. Heartbeats queue behind them on the connection, so a backlog
   * that takes longer than an election timeout to drain would cost the leader its term.
   */
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  /** Limit on the leader's uncommitted bytes, and the extra reserve that exempt proposals may use. */
  readonly uncommittedBytesMax: number
  readonly uncommittedReserveBytes: number
  /** Bytes of applied, durable entries kept in memory for followers. */
  readonly windowBytesMax: number
  /**
   * Which followers get an extra append to announce a commit: all, or only those with a waiting client
   * (`commitAwaited`). The others learn the commit index from the next entries or heartbeat.
   */
  readonly notifyCommit: 'always' | 'awaited'
}

export const defaultRaftOptions: RaftOptions = {
  heartbeatMs: 75,
  electionTimeoutMinMs: 500,
  electionTimeoutMaxMs: 1000,
  appendBytesMax: 128 * 1024,
  inflightMessagesMax: 256,
  inflightBytesMax: 512 * 1024,
  uncommittedBytesMax: 16 * 1024 * 1024,
  uncommittedReserveBytes: 4 * 1024 * 1024,
  windowBytesMax: 8 * 1024 * 1024,
  notifyCommit: 'awaited',
}
