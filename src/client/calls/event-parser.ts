// Parses the server-sent events of a watch, and tracks the cursor from which their stream can resume.
import { LineError, LineReader } from '../../base/line-reader.ts'
import type { WatchEvent } from '../types/events.ts'
import { isCount, isRecord, isString, orAbsent, orNull, shapeOf } from '../types/shapes.ts'
import { isHolder } from './responses.ts'

/** The limit for one line of the stream. Real events are far smaller. */
const lineBytesMax = 1024 * 1024

const ofLock = { lock: isString, queueLength: isCount }
const holds = shapeOf({ ...ofLock, holder: isHolder })
const ends = shapeOf({ ...ofLock, holder: isHolder, endedBy: isString, reason: orAbsent(isString) })
const waiter = shapeOf({ sequence: isCount, session: orNull(isString), owner: orNull(isString), waitedMs: isCount })
const waits = shapeOf({ ...ofLock, waiter })
const shapes = new Map<unknown, (event: unknown) => boolean>(
  Object.entries({
    granted: holds,
    changed: holds,
    revoked: holds,
    held: holds,
    resting: holds,
    released: ends,
    expired: ends,
    broken: ends,
    rested: ends,
    queued: waits,
    left: waits,
    waiting: waits,
    reset: isRecord,
    synced: isRecord,
  } satisfies Record<WatchEvent['type'], unknown>),
)

/** Parses a node's server-sent events. Event types that a later version added are skipped, but advance the cursor. */
export class EventParser {
  /** The position from which to resume after the returned events; null to start over. */
  cursor: string | null
  /** Set when the stream contained malformed data. The parser then ignores all further input. */
  isBroken = false
  readonly #lines = new LineReader(lineBytesMax)
  #id = ''
  #data = ''

  constructor(cursor: string | null) {
    this.cursor = cursor
  }

  /** Consumes a chunk and returns the events that it completes. */
  take(chunk: Uint8Array): readonly WatchEvent[] {
    const events: WatchEvent[] = []
    try {
      for (const line of this.isBroken ? [] : this.#lines.take(chunk)) {
        if (line.startsWith('id:')) this.#id = line.slice('id:'.length).trim()
        else if (line.startsWith('data:')) this.#data = line.slice('data:'.length)
        else if (line.trim() === '' && this.#data !== '') this.#complete(events)
      }
    } catch (error) {
      if (!(error instanceof LineError || error instanceof SyntaxError)) throw error
      this.isBroken = true
    }
    return events
  }

  #complete(events: WatchEvent[]): void {
    const id = this.#id === '' ? null : this.#id
    const event: { readonly type?: unknown } = { id, ...JSON.parse(this.#data) }
    this.#data = ''
    if (isEvent(event)) events.push(event)
    else if (shapes.has(event.type) || !isString(event.type)) throw new SyntaxError('an event lacks a field')
    this.cursor = id
  }
}

function isEvent(event: { readonly type?: unknown }): event is WatchEvent {
  return shapes.get(event.type)?.(event) === true
}
