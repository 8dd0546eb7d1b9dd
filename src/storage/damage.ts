// Errors for an unusable data directory: it is corrupt (DamagedError and DamagedStateError, declared with the store
// interfaces), in use (LockedError), or written by another version (FormatVersionError). Each message says what was
// found, where, and what to do. Damage is never repaired.
import { DamagedError } from './log-store.ts'
import { DamagedStateError } from './state-store.ts'

/** Another process, or another store in this process, has the directory open. */
export class LockedError extends Error {
  override readonly name = 'LockedError'
  readonly code = 'locked'
}

/** The data is intact, but in a format that this version does not read. */
export class FormatVersionError extends Error {
  override readonly name = 'FormatVersionError'
  readonly code: 'newer_format' | 'older_format'

  constructor(where: string, what: string, versions: { readonly found: unknown; readonly known: number }) {
    const isNewer = !(typeof versions.found === 'number' && versions.found < versions.known)
    super(
      `${where}: ${what} was written by ${isNewer ? 'a later' : 'an earlier'} version of Holdfast, in a format that this ` +
        'version cannot read. Nothing was changed: start the node with that version',
    )
    this.code = isNewer ? 'newer_format' : 'older_format'
  }
}

/** Once a node has run from a copy, the original is outdated, and copying it again would revert the node. */
const adviceToCopyAgain =
  'If the data directory is a new copy from which the node has never run, the copy may be incomplete: keep the ' +
  'original, stop its node, and copy it again into an empty directory'

export function damaged(where: string, found: string, cause?: unknown): DamagedError {
  const advice =
    `${adviceToCopyAgain}. Otherwise, this node must not rejoin the cluster with this disk. Do not repair the data ` +
    'directory: move it away and start the node with an empty one. The node will then log how to replace the member. ' +
    'Without a quorum of other members, recover from quorum loss instead: a new cluster would grant locks that are still held'
  return new DamagedError({ finding: `${where} is damaged: ${found}`, advice }, cause === undefined ? {} : { cause })
}

/** Creates the error for damage in the state database, which holds only checkpoints. */
export function damagedState(where: string, found: string): DamagedStateError {
  return toStateDamage(damaged(where, found))
}

/** Converts a DamagedError from the state database into a DamagedStateError. Other errors are returned unchanged. */
export function classifyStateError(error: unknown): unknown {
  if (!(error instanceof DamagedError) || error instanceof DamagedStateError) return error
  return toStateDamage(error)
}

function toStateDamage(error: DamagedError): DamagedStateError {
  const advice =
    'The log is intact. The node deletes this directory, and does not serve until it has received a snapshot from ' +
    'another node'
  return new DamagedStateError({ finding: error.finding, advice }, { cause: error })
}

/**
 * Maps an error from opening or reading a database to the error to report. Unreadable bytes, missing files and offsets
 * past the end of a file are damage. A full disk or an exhausted resource limit is returned unchanged, because wiping
 * the directory would not help.
 */
export function classifyDatabaseError(directory: string, error: unknown): unknown {
  if (error instanceof DamagedError) return error
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error
  if (!(cause instanceof Error)) return error
  const code = 'code' in cause ? cause.code : undefined
  if (code === 'LEVEL_LOCKED') {
    return new LockedError(
      `${directory} is in use: another Holdfast process has it open. Stop that process, or check --data`,
    )
  }
  const isUnreadable = /Input\/output error|No such file|does not exist|Invalid argument/.test(cause.message)
  if (code === 'LEVEL_CORRUPTION' || isUnreadable) return damaged(directory, cause.message, error)
  return error
}

/** Reports a required file that is missing or unreadable as damage. Other errors are returned unchanged. */
export function classifyFileError(path: string, error: unknown): unknown {
  if (!(error instanceof Error) || !('code' in error)) return error
  if (error.code === 'ENOENT') return damaged(path, 'it is missing', error)
  return error.code === 'EIO' ? damaged(path, 'it cannot be read', error) : error
}
