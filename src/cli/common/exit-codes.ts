// The exit codes of the CLI. `holdfast run` passes on the exit code of its command, so its own codes avoid those that
// commands commonly use: 1, 2, 64-78 (sysexits), up to 101 (curl), 111 (qmail), 124-127 (timeout, xargs, docker,
// shells), and 128 and above (signals). A node started by `holdfast serve` has its own codes.

export type ExitReason =
  | 'usage'
  | 'not_acquired'
  | 'lost'
  | 'unreachable'
  | 'outcome_unknown'
  | 'refused'
  | 'bad_file'
  | 'bug'
  | 'misconfigured'
  | 'no_such_file'
  | 'cannot_run'
  | 'no_such_command'

export const exitCodes: Readonly<Record<ExitReason, { readonly code: number; readonly meaning: string }>> = {
  usage: { code: 112, meaning: 'an argument is missing or invalid; nothing was done' },
  not_acquired: { code: 113, meaning: 'the lock was not acquired within --wait; no command was started' },
  lost: { code: 114, meaning: 'the lock was lost or is not held; any command under it was terminated' },
  unreachable: { code: 115, meaning: 'no node responded, or none could serve the request; nothing was done' },
  outcome_unknown: {
    code: 116,
    meaning: 'the outcome of the request is unknown; it is safe to retry, except for `holdfast file update`',
  },
  refused: {
    code: 117,
    meaning:
      'the cluster rejected the request: access denied, limit reached, job attempts exhausted, or object not found',
  },
  bad_file: {
    code: 118,
    meaning: 'a backup file, a guarded file, a data directory or stdout cannot be written or read, or is corrupt',
  },
  bug: { code: 119, meaning: 'internal error (a bug in Holdfast); please report it' },
  misconfigured: {
    code: 120,
    meaning: 'the cluster has a quorum, but the configuration of a node failed to reload or differs from the others',
  },
  no_such_file: { code: 121, meaning: '`holdfast file read` found that the file does not exist' },
  cannot_run: { code: 126, meaning: 'the command cannot be executed; the lock is not held' },
  no_such_command: { code: 127, meaning: 'the command was not found; the lock is not held' },
}
