// The metrics that are a single number in the state of the replica.
import { countOwnerless } from '../lockfsm/state/usage.ts'
import { counts } from '../lockfsm/views/queries.ts'
import type { ServedReplica } from '../node/served-node.ts'

export interface ReplicaMetric {
  readonly name: string
  readonly help: string
  readonly read: (replica: ServedReplica) => number
  readonly isCounter?: true
}

export const replicaMetrics: readonly ReplicaMetric[] = [
  { name: 'is_leader', help: '1 on the leader.', read: ({ core }) => (core.raft.role.kind === 'leader' ? 1 : 0) },
  { name: 'has_leader', help: '1 when a leader is known.', read: ({ leader }) => (leader === null ? 0 : 1) },
  {
    name: 'leader_changes_total',
    help: 'How often another leader took over, as far as this node has seen.',
    read: ({ leaderChanges }) => leaderChanges,
    isCounter: true,
  },
  { name: 'ready', help: '1 when the node is ready.', read: (replica) => (replica.readiness().ready ? 1 : 0) },
  {
    name: 'cluster_version',
    help: 'Version of the rules that all members follow.',
    read: ({ lock }) => lock.version,
  },
  { name: 'term', help: 'Raft term.', read: ({ core }) => core.raft.currentTerm },
  { name: 'last_index', help: 'Last entry of the log.', read: ({ core }) => core.raft.log.lastIndex },
  { name: 'commit_index', help: 'Last entry known to be committed.', read: ({ core }) => core.raft.commitIndex },
  { name: 'applied_index', help: 'Last entry applied.', read: ({ appliedIndex }) => appliedIndex },
  {
    name: 'cluster_time_seconds',
    help: 'Cluster time of the last entry applied.',
    read: ({ clusterTime }) => clusterTime / 1000,
  },
  {
    name: 'without_identity',
    help: 'Sessions, locks and waiting requests that belong to no identity.',
    read: ({ lock }) => countOwnerless(lock),
  },
  { name: 'calls_open', help: 'Calls without an answer, waiting ones included.', read: ({ calls }) => calls.open },
  { name: 'calls_waiting', help: 'Calls whose requests wait in a queue.', read: ({ calls }) => calls.queued },
  {
    name: 'entries_proposed_total',
    help: 'Log entries with commands that this node made while it led.',
    read: ({ leaderDuties }) => leaderDuties.entries,
    isCounter: true,
  },
  {
    name: 'commands_proposed_total',
    help: 'Commands in those entries.',
    read: ({ leaderDuties }) => leaderDuties.commands,
    isCounter: true,
  },
  {
    name: 'log_writes_total',
    help: 'Synced writes to the log.',
    read: ({ core }) => core.disk.writes,
    isCounter: true,
  },
  {
    name: 'log_write_under_way_seconds',
    help: 'How long the present write to the log has taken until now; grows while a disk hangs.',
    read: ({ core }) => core.disk.underWayMs / 1000,
  },
  { name: 'log_bytes', help: 'Bytes of the entries in the log, about.', read: ({ compaction }) => compaction.logBytes },
  { name: 'log_first_index', help: 'Oldest entry in the log.', read: ({ core }) => core.raft.log.start.index + 1 },
  {
    name: 'checkpoints_total',
    help: 'Checkpoints made since the start.',
    read: ({ compaction }) => compaction.checkpoints.made,
    isCounter: true,
  },
  {
    name: 'checkpoint_seconds',
    help: 'How long the last one took, from its mark to the disk.',
    read: ({ compaction }) => compaction.checkpoints.lastMs / 1000,
  },
  {
    name: 'snapshots_sent_total',
    help: 'Snapshots that members took from this node.',
    read: ({ compaction }) => compaction.sender.sent,
    isCounter: true,
  },
  {
    name: 'snapshots_installed_total',
    help: 'Snapshots that this node took.',
    read: ({ compaction }) => compaction.receiver.installed,
    isCounter: true,
  },
  {
    name: 'digest_index',
    help: 'Index of the last checkpoint, whose digest is compared with the others.',
    read: ({ compaction }) => compaction.digests.newest?.index ?? 0,
  },
  {
    name: 'digest_agreeing',
    help: 'Members known to have the same digest there, this node included.',
    read: ({ compaction }) => compaction.digests.agreeing.length,
  },
  {
    name: 'digest_differences_total',
    help: 'Checkpoints at which members were seen to differ.',
    read: ({ compaction }) => compaction.digests.differences,
    isCounter: true,
  },
  { name: 'listeners', help: 'Open streams of events.', read: ({ events }) => events.listeners },
  {
    name: 'listeners_too_slow_total',
    help: 'Listeners that were dropped because they did not read.',
    read: ({ events }) => events.tooSlow,
    isCounter: true,
  },
  {
    name: 'memory_used_bytes',
    help: 'What locks and sessions count towards the memory limit.',
    read: ({ lock }) => counts(lock).bytes,
  },
  {
    name: 'memory_limit_bytes',
    help: 'The least memory that a member has for them.',
    read: ({ lock }) => lock.memoryLimit ?? Infinity,
  },
  { name: 'sessions', help: 'Sessions.', read: ({ lock }) => counts(lock).sessions },
  { name: 'held', help: 'Requests that hold a lock.', read: ({ lock }) => counts(lock).held },
  { name: 'waiting', help: 'Requests that wait for a lock.', read: ({ lock }) => counts(lock).waiting },
  { name: 'remembered', help: 'Ended requests that are remembered.', read: ({ lock }) => counts(lock).tombstones },
  {
    name: 'ended_tokens',
    help: 'Tokens of which it is known why they are stale.',
    read: ({ lock }) => counts(lock).endedTokens,
  },
]
