// Several locks at once: the flag that asks for them, how a command runs under them, and how a script names them.
import { Option } from 'commander'
import type { NamedGrant } from '../client/calls/acquisition.ts'
import type { LockGroup } from '../client/shared/several.ts'
import { Failure } from './failures.ts'
import { plainText } from './flags.ts'
import { printable } from './table.ts'
import type { UnderLock } from './under-lock.ts'

export interface SeveralFlags {
  readonly also?: readonly string[]
}

export function alsoOption(): Option {
  return new Option('--also <name>', 'another lock to take in the same step, all or none; may be repeated')
    .conflicts(['shared', 'limit', 'permits', 'once'])
    .argParser((name: string, before: readonly string[] | undefined) => [...(before ?? []), plainText(name)])
}

/**
 * Presents a multi-lock as one lock, with the name and token of the first. It is lost when any of its locks is lost.
 */
export function asOneLock(group: LockGroup): UnderLock['lock'] {
  const [first] = group.locks
  if (first === undefined) throw new Error('a group has a lock')
  return {
    name: first.name,
    token: first.token,
    tokens: group.locks.map(({ token }) => token),
    signal: group.signal,
    remainingMs: () => group.remainingMs(),
    release: ({ timeoutMs } = {}) => group.release({ timeoutMs }),
  }
}

/** Parses arguments of the form `name token name token ..`. */
export function grantsIn([lock, token = '', ...rest]: readonly string[]): readonly NamedGrant[] {
  if (lock === undefined) return []
  if (!/^[1-9]\d*$/.test(token))
    throw new Failure('usage', `${printable(lock)} must be followed by its token. Nothing was sent`)
  return [{ lock, token: Number(token) }, ...grantsIn(rest)]
}
