// The metrics that are a single number in the state of the replica, apart from its lock table (table-metrics.ts).
import type { ServedReplica } from '../node/node-interface.ts'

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
    help: 'Leader changes seen by this node.',
    read: ({ leaderChanges }) => leaderChanges,
    isCounter: true,
  },
  {
    name: 'voters',
    help: 'Voting members of the cluster, running or not.',
    read: ({ core }) => core.raft.voters.length,
  },
  { name: 'ready', help: '1 when the node is ready.', read: (replica) => (replica.fitness.canServeClients ? 1 : 0) },
  { name: 'term', help: 'Raft term.', read: ({ core }) => core.raft.currentTerm },
  { name: 'last_index', help: 'Index of the last log entry.', read: ({ core }) => core.raft.log.lastIndex },
  {
    name: 'commit_index',
    help: 'Index of the last entry known to be committed.',
    read: ({ core }) => core.raft.commitIndex,
  },
  { name: 'applied_index', help: 'Index of the last applied entry.', read: ({ appliedIndex }) => appliedIndex },
  {
    name: 'calls_open',
    help: 'Calls in progress, including those that wait for a lock.',
    read: ({ calls }) => calls.open,
  },
  { name: 'calls_waiting', help: 'Calls whose requests wait in a queue.', read: ({ calls }) => calls.queued },
  {
    name: 'entries_proposed_total',
    help: 'Log entries with commands that this node proposed as leader.',
    read: ({ leaderDuties }) => leaderDuties.entries,
    isCounter: true,
  },
  {
    name: 'commands_proposed_total',
    help: 'Commands that this node proposed as leader.',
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
    help: 'Elapsed time of the log write in progress; grows while the disk is stalled.',
    read: ({ core }) => core.disk.underWayMs / 1000,
  },
  {
    name: 'log_bytes',
    help: 'Approximate size of the log entries, in bytes.',
    read: ({ compaction }) => compaction.logBytes,
  },
  {
    name: 'log_first_index',
    help: 'Index of the oldest retained log entry.',
    read: ({ core }) => core.raft.log.start.index + 1,
  },
  {
    name: 'checkpoints_total',
    help: 'Checkpoints written since the process started.',
    read: ({ compaction }) => compaction.checkpoints.made,
    isCounter: true,
  },
  {
    name: 'checkpoint_seconds',
    help: 'Duration of the last checkpoint, from its log entry until it was on disk.',
    read: ({ compaction }) => compaction.checkpoints.lastMs / 1000,
  },
  {
    name: 'snapshots_sent_total',
    help: 'Snapshots that this node sent to other members.',
    read: ({ compaction }) => compaction.sender.sent,
    isCounter: true,
  },
  {
    name: 'snapshots_installed_total',
    help: 'Snapshots that this node received and installed.',
    read: ({ compaction }) => compaction.receiver.installed,
    isCounter: true,
  },
  {
    name: 'digest_index',
    help: 'Index of the last checkpoint, whose state digest is compared between members.',
    read: ({ compaction }) => compaction.digests.newest?.index ?? 0,
  },
  {
    name: 'digest_agreeing',
    help: 'Members known to have the same digest at the last checkpoint, including this node.',
    read: ({ compaction }) => compaction.digests.agreeing.length,
  },
  {
    name: 'digest_differences_total',
    help: 'Checkpoints at which the state digests of members differed.',
    read: ({ compaction }) => compaction.digests.differences,
    isCounter: true,
  },
  { name: 'listeners', help: 'Open event streams.', read: ({ events }) => events.listeners },
  {
    name: 'listeners_too_slow_total',
    help: 'Event streams that were dropped because the client read too slowly.',
    read: ({ events }) => events.tooSlow,
    isCounter: true,
  },
  { name: 'notice_streams', help: 'Open notice streams.', read: ({ notices }) => notices.streams },
]
