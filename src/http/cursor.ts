// Cursors: where the next page of a list begins. Clients treat them as opaque. They are validated like any other input,
// because a client may send anything.
import { asLockName, asSequence } from '../base/ids.ts'
import type { LockName, Sequence } from '../base/ids.ts'
import { isLockName } from '../api/names.ts'
import { InvalidRequest } from './problem.ts'

type List = 'locks' | 'sessions'

const marks: Readonly<Record<List, string>> = { locks: 'l:', sessions: 's:' }

export function cursorOf(list: List, after: string | number | null): string | null {
  return after === null ? null : Buffer.from(`${marks[list]}${after}`).toString('base64url')
}

/** The name after which the page begins. Throws InvalidRequest. */
export function lockAfter(cursor: string | undefined): LockName | null {
  if (cursor === undefined) return null
  const name = decode('locks', cursor)
  if (!isLockName(name)) throw invalid()
  return asLockName(name)
}

/** The opening sequence after which the page begins. Throws InvalidRequest. */
export function sessionAfter(cursor: string | undefined): Sequence | null {
  if (cursor === undefined) return null
  const sequence = decode('sessions', cursor)
  if (!/^[1-9][0-9]{0,15}$/.test(sequence) || !Number.isSafeInteger(Number(sequence))) throw invalid()
  return asSequence(Number(sequence))
}

function decode(list: List, cursor: string): string {
  const text = Buffer.from(cursor, 'base64url').toString()
  // Decoding skips unknown characters and replaces invalid UTF-8. Only a cursor that we made encodes to the same text
  // again.
  if (!text.startsWith(marks[list]) || Buffer.from(text).toString('base64url') !== cursor) throw invalid()
  return text.slice(marks[list].length)
}

function invalid(): InvalidRequest {
  return new InvalidRequest('cursor', 'did not come from this list')
}
