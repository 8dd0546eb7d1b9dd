// Ends a node's process that was not stopped gracefully, with one explanatory line on stderr and a code from exit-codes.ts.
import { writeSync } from 'node:fs'
import { AccessFileError } from '../access/access-file.ts'
import type { Failure } from '../node/host/host.ts'
import { BackupError } from '../storage/backup-format.ts'
import { FormatVersionError, LockedError } from '../storage/damage.ts'
import { DamagedError } from '../storage/log-store.ts'
import { CredentialsError } from '../tls/certificates.ts'
import { ConfigError } from './config.ts'
import { exitCodes } from './exit-codes.ts'
import type { ExitReason } from './exit-codes.ts'
import { unknownVariableWarnings } from './unknown-variables.ts'

export function exitWithFailure({ code, message, advice }: Failure): never {
  exitWith(code, `${message}. ${advice}`)
}

/** Exits with the code for an error during startup or shutdown. */
export function exitWithError(error: unknown): never {
  const code = error instanceof Error && 'code' in error ? String(error.code) : ''
  if (error instanceof ConfigError)
    exitWith('config', [error.message, ...unknownVariableWarnings(process.env), '--help lists all flags'].join('. '))
  if (error instanceof CredentialsError || error instanceof AccessFileError) exitWith('config', error.message)
  if (error instanceof LockedError) exitWith('locked', error.message)
  if (error instanceof FormatVersionError) exitWith(error.code, error.message)
  if (error instanceof BackupError) exitWith('backup_damaged', `${textOf(error)}. Nothing was changed`)
  if (error instanceof DamagedError) exitWith('damaged', error.message)
  if (code === 'EADDRINUSE')
    exitWith(
      'address_in_use',
      `${textOf(error)}. Stop the process that listens there, or give this node another address`,
    )
  // These are error codes of the operating system and of LevelDB. Any other error is a bug.
  if (/^(E[A-Z]+|LEVEL_[A-Z_]+)$/.test(code))
    exitWith('cannot_start', `${textOf(error)}. Remove the cause, then start the node again`)
  exitWithBug(error)
}

/** The stack trace comes before the last line. */
export function exitWithBug(error: unknown): never {
  if (error instanceof Error) writeLast(`${error.stack}\n`)
  exitWith('bug', `${textOf(error)}. This is a bug in Holdfast: please report it with the lines above`)
}

/** Writes the last line of the process, and exits with the code for this reason. */
export function exitWith(reason: ExitReason, message: string): never {
  writeLast(`holdfast: ${reason}: ${message.replaceAll('\n', ' ')}\n`)
  process.exit(exitCodes[reason].code)
}

/**
 * Writes to stderr synchronously, and retries for up to a second. A stream would lose the text if the pipe is full at
 * exit.
 */
function writeLast(text: string): void {
  let rest = Buffer.from(text)
  for (let attempt = 0; attempt < 100 && rest.length > 0; attempt++) {
    try {
      rest = rest.subarray(writeSync(2, rest))
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'EAGAIN')) return
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    }
  }
}

function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message
}
