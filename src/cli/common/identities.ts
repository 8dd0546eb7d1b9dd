// The flags and checks that `holdfast key` and `holdfast identity` share.
import { fchmodSync, fstatSync } from 'node:fs'
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { AccessFileError, defaultQuota, expiryForms, parseExpiry } from '../../access/access-file.ts'
import type { AccessFile, KeyEntry } from '../../access/access-file.ts'
import { parseDuration } from '../../base/durations.ts'
import { printable } from '../output/table.ts'
import { Failure } from './failures.ts'
import { count } from './flags.ts'

export type KeyFlags = Pick<KeyEntry, 'expires' | 'note'>

/** `before` is false after a flag such as `--no-hold`. */
const appendScope = (scope: string, before: readonly string[] | false = []): readonly string[] => [
  ...(before || []),
  scope,
]

export function withGrantFlags(command: Command): Command {
  return command
    .option(
      '--read <scope>',
      "allow reading these locks: a name, a prefix such as team/ or 'team:*', or '*' for all; repeatable",
      appendScope,
    )
    .option('--hold <scope>', 'allow reading and acquiring these locks; repeatable', appendScope)
    .option(
      '--operate <scope>',
      'like --hold, and allow revoking and breaking locks held by others; repeatable',
      appendScope,
    )
    .option('--administer', 'allow everything, including cluster administration')
    .option(
      '--limit <count>',
      `quota of sessions, locks and waiting requests for the identity (default: ${defaultQuota})`,
      count({ min: 0 }),
    )
}

export function withKeyFlags(command: Command): Command {
  return command
    .option(
      '--expires <when>',
      'revoke the key after a duration such as 90d, or at a date or time in RFC 3339 format',
      parseWhen,
    )
    .option('--note <text>', 'text to store with the key, such as who has it')
}

export function parseWhen(text: string): string {
  const durationMs = parseDuration(text)
  const at = new Date(durationMs === null ? (parseExpiry(text) ?? NaN) : Date.now() + durationMs)
  if (!(at.getUTCFullYear() <= 9999)) throw new InvalidArgumentError(`Expected a duration such as 90d, ${expiryForms}.`)
  if (at.getTime() <= Date.now()) throw new InvalidArgumentError('The time must be in the future.')
  return at.toISOString()
}

/** Call this before a key is created. If stdout is a file, only its owner may then read it. */
export function makeStdoutPrivate(): void {
  if (!isStdoutShared()) return
  try {
    fchmodSync(1, 0o600)
  } catch {
    // Some file systems ignore the change without an error, so the result is checked instead.
  }
  if (isStdoutShared())
    throw new Failure(
      'usage',
      'no key was created, because other users could read the output file, and its mode cannot be changed. Delete the file, run `umask 077`, and try again',
    )
}

function isStdoutShared(): boolean {
  const stdout = fstatSync(1)
  return stdout.isFile() && (stdout.mode & 0o077) !== 0
}

/** Reports an AccessFileError of `make` as a mistake of the user. */
export function validate(messagePrefix: string, make: () => AccessFile): AccessFile {
  try {
    return make()
  } catch (error) {
    if (!(error instanceof AccessFileError)) throw error
    throw new Failure('usage', `${messagePrefix}: ${printable(error.message)}`, { cause: error })
  }
}
