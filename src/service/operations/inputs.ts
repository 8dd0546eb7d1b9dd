// Parses the inputs that several operations share: request ids, metadata, and the cursors of lists.
import type { Static } from 'typebox'
import type { LocksQuery } from '../../api/fields.ts'
import { isLockName } from '../../api/formats.ts'
import { limits } from '../../api/limits.ts'
import type { RequestParams, RequestQuery } from '../../api/locks.ts'
import { asLockName, asRequestId, asSequence, asSessionId } from '../../base/ids.ts'
import type { LockName, RequestId, Sequence, SessionId } from '../../base/ids.ts'
import { uniqueId } from '../../base/unique-id.ts'
import { startOfLock } from '../../lockfsm/views/lock-page.ts'
import type { LockPosition } from '../../lockfsm/views/lock-page.ts'
import type { Cursor as EventCursor } from '../../node/events/page.ts'
import { InvalidRequest } from '../core/rejections.ts'

const header = 'Idempotency-Key'
const inexactNumber =
  'contains an integer beyond 2^53 - 1, or another number that a double would round. Send it as a string'

/**
 * The request id from the body or the idempotency key, or a new one if the client gave none.
 *
 * `isSessionless`: no session keeps the ids of different callers apart, so the id must be long enough to be
 * random. Otherwise two cron jobs that both send "nightly" would get the same grant (H22). Throws InvalidRequest.
 */
export function requestIdOf(
  key: string | undefined,
  inBody: string | undefined,
  { isSessionless }: { isSessionless: boolean },
): RequestId {
  const inHeader = key === undefined ? undefined : keyOf(key)
  if (inHeader !== undefined && inBody !== undefined && inHeader !== inBody) {
    throw new InvalidRequest(header, 'differs from requestId in the body')
  }
  const given = inHeader ?? inBody
  if (given === undefined) return asRequestId(`r-${uniqueId()}`)
  if (isSessionless && given.length < limits.requestIdAloneMin) {
    const field = inBody === undefined ? header : 'requestId'
    throw new InvalidRequest(
      field,
      `must have at least ${limits.requestIdAloneMin} characters when there is no session: make it random`,
    )
  }
  return asRequestId(given)
}

/** The quotes of the structured header are optional. */
function keyOf(text: string): string {
  const key = /^"(.*)"$/.exec(text)?.[1] ?? text
  if (!/^[A-Za-z0-9._:-]{1,128}$/.test(key)) {
    throw new InvalidRequest(header, 'must be 1 to 128 characters of A-Z a-z 0-9 . _ : -, with or without quotes')
  }
  return key
}

/** Metadata is stored as JSON text. Throws InvalidRequest if it is too large or deep, or has an inexact number. */
export function metadataText(metadata: Readonly<Record<string, unknown>> | undefined): string | null {
  if (metadata === undefined) return null
  checkMetadata(metadata)
  const text = JSON.stringify(metadata)
  if (Buffer.byteLength(text) > limits.metadataBytesMax) {
    throw new InvalidRequest('metadata', `must be at most ${limits.metadataBytesMax} bytes as JSON text`)
  }
  return text
}

/** Checks level by level, so that deep nesting cannot exhaust our stack, or that of a reader. */
function checkMetadata(metadata: Readonly<Record<string, unknown>>): void {
  let level: unknown[] = [metadata]
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > limits.metadataDepthMax) {
      throw new InvalidRequest('metadata', `is nested more than ${limits.metadataDepthMax} levels deep`)
    }
    const next: unknown[] = []
    for (const value of level) {
      // The transport passes on every number that a double would change as infinite.
      if (value === Infinity || value === -Infinity) throw new InvalidRequest('metadata', inexactNumber)
      if (typeof value === 'object' && value !== null) next.push(...Object.values(value))
    }
    level = next
  }
}

type List = 'locks' | 'sessions' | 'runs' | 'events' | 'lock'

/** A cursor is opaque to clients, but is validated like any other input. */
const marks: Readonly<Record<List, string>> = { locks: 'l:', sessions: 's:', runs: 'r:', events: 'e:', lock: 'h:' }

export function cursorOf(list: List, after: string | number | null): string | null {
  return after === null ? null : Buffer.from(`${marks[list]}${after}`).toString('base64url')
}

/** The name after which the page begins. Throws InvalidRequest. */
export function lockAfter(cursor: string | undefined): LockName | null {
  if (cursor === undefined) return null
  const name = decodeCursor('locks', cursor)
  if (!isLockName(name)) throw invalidCursor()
  return asLockName(name)
}

/** The sequence number after which the page begins. Throws InvalidRequest. */
export function sequenceAfter(list: 'sessions' | 'runs', cursor: string | undefined): Sequence | null {
  if (cursor === undefined) return null
  const sequence = decodeCursor(list, cursor)
  if (!/^[1-9][0-9]{0,15}$/.test(sequence) || !Number.isSafeInteger(Number(sequence))) throw invalidCursor()
  return asSequence(Number(sequence))
}

/** The position of the event after which a page of older events begins. Throws InvalidRequest. */
export function eventBefore(cursor: string | undefined): EventCursor | null {
  if (cursor === undefined) return null
  const [, index, number] = /^(\d{1,15})\.(\d{1,15})$/.exec(decodeCursor('events', cursor)) ?? []
  if (index === undefined) throw invalidCursor()
  return { index: Number(index), number: Number(number) }
}

/** The cursor for the next page of a lock's holders and waiters. */
export function lockCursorOf(next: LockPosition | undefined): string | null {
  return next === undefined ? null : cursorOf('lock', `${next.holder}.${next.waiter}.${next.multiLockWaiter}`)
}

/** The position after which a page of a lock's holders and waiters begins. Throws InvalidRequest. */
export function lockPositionAfter(cursor: string | undefined): LockPosition {
  if (cursor === undefined) return startOfLock
  const found = /^(\d{1,16})\.(\d{1,16})\.(\d{1,16})$/.exec(decodeCursor('lock', cursor))
  if (found === null) throw invalidCursor()
  const [, holder, waiter, multiLockWaiter] = found
  return { holder: Number(holder), waiter: Number(waiter), multiLockWaiter: Number(multiLockWaiter) }
}

function decodeCursor(list: List, cursor: string): string {
  const text = Buffer.from(cursor, 'base64url').toString()
  // Decoding skips unknown characters and replaces invalid UTF-8. Only a cursor that we made encodes to the same text
  // again.
  if (!text.startsWith(marks[list]) || Buffer.from(text).toString('base64url') !== cursor) throw invalidCursor()
  return text.slice(marks[list].length)
}

function invalidCursor(): InvalidRequest {
  return new InvalidRequest('cursor', 'did not come from this list')
}

export interface PageRequest {
  readonly prefix: string
  readonly after: LockName | null
  readonly limit: number
}

export function pageOf({ prefix = '', cursor, limit }: Static<typeof LocksQuery>): PageRequest {
  return { prefix, after: lockAfter(cursor), limit: pageLimit(limit) }
}

export function pageLimit(limit: string | undefined): number {
  return Number(limit ?? limits.pageDefault)
}

export function sessionOrNull(session: string | undefined): SessionId | null {
  return session === undefined ? null : asSessionId(session)
}

export function requestAddress(
  { lock, requestId }: Static<typeof RequestParams>,
  { session }: Static<typeof RequestQuery>,
): { lock: LockName; session: SessionId | null; requestId: RequestId } {
  return { lock: asLockName(lock), session: sessionOrNull(session), requestId: asRequestId(requestId) }
}
