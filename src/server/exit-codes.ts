// The server's exit codes and their meanings. Scripts and supervisors use them to decide whether a restart can help.
import type { Failure } from '../node/host/host.ts'

/** Why the process exited. A graceful shutdown, with exit code 0, is not listed. */
export type ExitReason =
  | Failure['code']
  | 'bug'
  | 'config'
  | 'locked'
  | 'newer_format'
  | 'older_format'
  | 'backup_damaged'
  | 'address_in_use'
  | 'cannot_start'
  | 'stop_cut_short'

export const exitCodes: Readonly<Record<ExitReason, { readonly code: number; readonly meaning: string }>> = {
  bug: { code: 1, meaning: 'internal error (a bug in Holdfast); please report it' },
  config: { code: 2, meaning: 'a flag or environment variable is missing or invalid' },
  locked: { code: 3, meaning: 'another process is using the data directory' },
  address_in_use: { code: 4, meaning: 'a listen address is already in use' },
  cannot_start: {
    code: 5,
    meaning: 'startup failed with a system error, such as an inaccessible file, a full disk or an unusable address',
  },
  newer_format: { code: 6, meaning: 'the data was written by a newer release' },
  older_format: {
    code: 7,
    meaning: 'the data was written by an older release, in a format that this release cannot read',
  },
  backup_damaged: { code: 8, meaning: 'the backup given with --restore cannot be restored' },
  damaged: { code: 10, meaning: 'the data is corrupt or incomplete; the node must not rejoin the cluster with it' },
  stranger: { code: 11, meaning: 'the cluster has a different disk registered for this member' },
  old_run: {
    code: 12,
    meaning: 'another process is running with a copy of this data, or the data is an outdated copy',
  },
  diverged: { code: 15, meaning: 'the state of this node has diverged from that of the other members' },
  removed: { code: 20, meaning: 'this node was removed from its cluster' },
  write_failed: { code: 13, meaning: 'a write to the disk failed' },
  stop_cut_short: { code: 14, meaning: 'graceful shutdown timed out, or was interrupted by a second signal' },
}
