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
  bug: { code: 1, meaning: 'a bug in this program: please report it' },
  config: { code: 2, meaning: 'a flag or variable is missing or invalid' },
  locked: { code: 3, meaning: 'another process uses the data folder' },
  address_in_use: { code: 4, meaning: 'another process listens at an address of this node' },
  cannot_start: {
    code: 5,
    meaning: 'the system refused something at the start, such as a file, disk space or an address',
  },
  newer_format: { code: 6, meaning: 'the data was written by a later version' },
  older_format: {
    code: 7,
    meaning: 'the data was written by an earlier version, in a format that this one cannot read',
  },
  backup_damaged: { code: 8, meaning: 'the backup given with --restore cannot be restored' },
  damaged: { code: 10, meaning: 'the data is damaged or incomplete: the node must not take part with it' },
  stranger: { code: 11, meaning: 'the cluster knows this node with another disk' },
  old_run: { code: 12, meaning: 'another process uses a copy of this data, or the data is an old copy' },
  diverged: { code: 15, meaning: 'the state of this node differs from that of the others' },
  removed: { code: 20, meaning: 'this node was removed from its cluster' },
  write_failed: { code: 13, meaning: 'a write to the disk failed' },
  stop_cut_short: { code: 14, meaning: 'an orderly stop took too long, or was cut short by a second signal' },
}
