// Events as bytes. An event becomes JSON once, and a page becomes bytes once for each kind of connection, however many
// listen. So every caller gets the same words (unlike caller-words.ts): no program from before them knows events.
import { memoized } from '../../node/events/memo.ts'
import type { Item, Page } from '../../node/events/page.ts'
import { shownMetadata } from '../shown.ts'
import { eventId } from './event-id.ts'

/** Server-sent events, or a JSON array for a line of a connection for many calls. */
export type Framing = 'eventStream' | 'array'

const textOf = memoized((event: Item['event']) => JSON.stringify(shownEvent(event)))
const pages: Readonly<Record<Framing, WeakMap<Page, Buffer>>> = { eventStream: new WeakMap(), array: new WeakMap() }

export function encodePage(page: Page, framing: Framing, cluster: string): Buffer {
  const known = pages[framing].get(page)
  if (known !== undefined) return known
  const bytes = Buffer.from(
    framing === 'eventStream'
      ? page.map((item) => serverSentEvent(item, cluster)).join('')
      : `[${page.map((item) => objectWithId(item, cluster)).join(',')}]`,
  )
  pages[framing].set(page, bytes)
  return bytes
}

export function shownEvent(event: Item['event']): object {
  if (!('holder' in event)) return event
  const { type, lock, queueLength, endedBy, reason } = event
  const holder = { ...event.holder, metadata: shownMetadata(event.holder.metadata) }
  return { type, lock, queueLength, holder, endedBy: endedBy ?? undefined, reason: reason ?? undefined }
}

/** An empty id makes an `EventSource` forget the one before. */
function serverSentEvent({ cursor, event }: Item, cluster: string): string {
  return `id:${cursor === null ? '' : ` ${eventId(cluster, cursor)}`}\nevent: ${event.type}\ndata: ${textOf(event)}\n\n`
}

function objectWithId({ cursor, event }: Item, cluster: string): string {
  return `{"id":${cursor === null ? 'null' : `"${eventId(cluster, cursor)}"`},${textOf(event).slice(1)}`
}
