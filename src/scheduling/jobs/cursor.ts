// The cursor in which a scheduler carries its progress from one HTTP call to the next, so that nodes store nothing.
// It is opaque to clients, but is validated like any other input.
import { hash } from 'node:crypto'
import { isSchedulerName } from '../../base/run-names.ts'
import type { Progress } from './decision.ts'

/** A later format must still read this one, because a scheduler keeps its cursor while the nodes are upgraded. */
const format = 1
/** The year 2920. */
export const clockMaxMs = 3e13
/** More than the runs that operators can request, with those of the schedule. */
const listMax = 32

export interface Cursor extends Progress {
  readonly startedAt: number
  /** The run that the scheduler was last told to request. */
  readonly requested: string | null
}

export interface CursorSubject {
  readonly job: string
  readonly cron: string
  readonly timeZone: string
}

export function encodeCursor(cursor: Cursor, subject: CursorSubject): string {
  const { startedAt, checkedUntil, hasInherited, open, givenUp, requested, disagreement } = cursor
  const fields = [format, digestOf(subject), startedAt, checkedUntil, hasInherited, open, givenUp, requested]
  if (disagreement !== null) fields.push(disagreement.since, disagreement.seenAt)
  return Buffer.from(JSON.stringify(fields)).toString('base64url')
}

/** Returns the cursor, or the rule that the text breaks. */
export function decodeCursor(text: string, subject: CursorSubject): Cursor | string {
  const malformed = 'is malformed: send the cursor of the previous response unchanged, or none in the first call'
  const [version, digest, startedAt, checkedUntil, hasInherited, open, givenUp, requested, since, seenAt] =
    fieldsOf(text)
  if (version !== format || typeof digest !== 'string' || typeof hasInherited !== 'boolean') return malformed
  if (!isTime(startedAt) || !isTime(checkedUntil) || !(requested === null || isRun(requested))) return malformed
  if (!isListOf(open, isRun) || !isListOf(givenUp, isToken)) return malformed
  if (digest !== digestOf(subject))
    return (
      'belongs to another job, cron expression or time zone, or a gateway or proxy changed the encoding of the path: ' +
      'correct the gateway, or start without a cursor'
    )
  const disagreement = isTime(since) && isTime(seenAt) ? { since, seenAt } : null
  const cursor = { startedAt, checkedUntil, hasInherited, open, givenUp, requested, disagreement }
  // Decoding skips unknown characters and further fields.
  return encodeCursor(cursor, subject) === text ? cursor : malformed
}

function fieldsOf(text: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(Buffer.from(text, 'base64url').toString())
    return Array.isArray(fields) ? fields : []
  } catch {
    return []
  }
}

function digestOf({ job, cron, timeZone }: CursorSubject): string {
  return hash('sha256', JSON.stringify([job, cron, timeZone]), 'base64url').slice(0, 8)
}

function isListOf<Item>(value: unknown, isItem: (item: unknown) => item is Item): value is readonly Item[] {
  return Array.isArray(value) && value.length <= listMax && value.every(isItem)
}

function isTime(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= clockMaxMs
}

function isToken(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) > 0
}

function isRun(value: unknown): value is string {
  return typeof value === 'string' && isSchedulerName(value)
}
