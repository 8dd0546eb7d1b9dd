// The operations on events: listen to changes of locks, and read the recent events of one lock.
import type { Permissions } from '../../access/permissions.ts'
import * as api from '../../api/index.ts'
import { asLockName } from '../../base/ids.ts'
import type { Selection } from '../../lockfsm/views/current-state-events.ts'
import { listenersMax } from '../../node/events/feed.ts'
import type { EventSink, EventFeed } from '../../node/events/feed.ts'
import type { Cursor, Page } from '../../node/events/page.ts'
import type { Subscription } from '../../node/events/reader.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import { addressedLock } from '../auth/permissions.ts'
import { whyNotReady } from '../core/node-status.ts'
import { InvalidRequest, NotReady } from '../core/rejections.ts'
import { ok } from '../core/responder.ts'
import { cursorOf, eventBefore, pageLimit } from './inputs.ts'
import { operation } from './operation.ts'
import type { Call } from './operation.ts'
import { fittingPage } from './pages.ts'
import { eventId, showEvent } from './views.ts'

/** A listener whose events are all hidden gets a progress notice as often as an idle one. */
const hiddenProgressMs = 3000

/**
 * A stream begins with a linearizable read. Its initial state is therefore current, and this node has applied every
 * event that another node has sent to the listener. A cursor that is still ahead was never issued (H61).
 */
export const listen = operation({
  name: 'listen',
  requires: { permission: 'read', on: ({ query: { lock, prefix = '' } }) => lock ?? { prefix } },
  metric: 'events',
  summary: 'Stream lock events',
  query: api.EventsQuery,
  responses: { ok: api.EventStream },
  view: (call, responder) => {
    const { query, lastEventId } = call
    if (query.lock !== undefined && query.prefix !== undefined)
      throw new InvalidRequest('lock', 'cannot be given with `prefix`')
    const selection = query.lock === undefined ? { prefix: query.prefix ?? '' } : { lock: asLockName(query.lock) }
    const { feed, cluster } = eventSource(call.backend.node)
    // An `EventSource` reconnects to its original URL, and sends its newer id separately.
    const field = lastEventId === undefined ? 'after' : 'Last-Event-ID'
    const id = lastEventId ?? query.after ?? ''
    const after = id === '' ? null : parseEventId(id, { cluster, field })
    return () => {
      if (after !== null && !feed.isValidCursor(after))
        return { problem: { code: 'invalid_request', field, detail: `${field}: no event has this id` } }
      if (feed.listeners >= listenersMax)
        return {
          problem: {
            code: 'overloaded',
            detail: `this node has reached its limit of ${listenersMax} listeners: use another node`,
          },
        }
      const overQuota = call.backend.quotas.check(call.auth, 'listeners')
      if (overQuota !== null) return { problem: overQuota }
      const interest = { selection, withState: query.state !== 'false', after }
      responder.whenGone(listenCounted(call, feed, interest, responder.openStream(cluster)))
      return 'streaming'
    }
  },
})

export const readLastEvents = operation({
  name: 'readLastEvents',
  requires: { permission: 'read', on: addressedLock },
  metric: 'last_events',
  summary: 'List the recent events of a lock',
  params: api.LockParams,
  query: api.LastEventsQuery,
  responses: { ok: api.LastEvents },
  isLong: true,
  view: ({ params, query, backend }) => {
    const { feed, cluster } = eventSource(backend.node)
    const before = eventBefore(query.cursor)
    const read = (limit: number) => {
      // One extra event shows whether there is a next page.
      const found = feed.lastOf(asLockName(params.lock), { before, limit: limit + 1 })
      return { last: found.slice(0, limit), next: found.length > limit ? found[limit - 1]?.cursor : undefined }
    }
    return () => {
      const { last, next } = fittingPage(pageLimit(query.limit), { read, rowsOf: (listed) => listed.last })
      return ok({
        lock: params.lock,
        events: last.map(({ cursor, agoMs, event }) => ({ id: eventId(cluster, cursor), agoMs, ...showEvent(event) })),
        cursor: cursorOf('events', next === undefined ? null : `${next.index}.${next.number}`),
      })
    }
  },
})

/** Throws NotReady. */
function eventSource(node: ServedNode): { readonly feed: EventFeed; readonly cluster: string } {
  const { replica, bootstrapRecord } = node
  if (replica === null || bootstrapRecord === null) throw new NotReady(whyNotReady(node))
  return { feed: replica.events, cluster: bootstrapRecord.clusterId }
}

/** Throws InvalidRequest, which names `field`. */
function parseEventId(id: string, { cluster, field }: { cluster: string; field: string }): Cursor {
  const [, named, index, number] = /^([\w-]{1,128})\.([1-9]\d{0,14})\.(0|[1-9]\d{0,14})$/.exec(id) ?? []
  if (named === undefined) throw new InvalidRequest(field, 'is not the id of an event')
  if (named !== cluster)
    throw new InvalidRequest(field, 'is from another cluster, or from before a restore: reconnect without it')
  return { index: Number(index), number: Number(number) }
}

/** Counts the listener toward its identity's quota until either side ends the stream. */
function listenCounted(call: Call, feed: EventFeed, interest: Subscription, outlet: EventSink): () => void {
  const { identity } = call.auth
  const { listeners } = call.backend.quotas.pools
  let isCounted = true
  const uncount = (): void => {
    if (isCounted) listeners.add(identity, -1)
    isCounted = false
  }
  listeners.add(identity, 1)
  const leave = listenAuthorized(call, feed, interest, {
    get isFull() {
      return outlet.isFull
    },
    whenDrained: (drained) => outlet.whenDrained(drained),
    send: (page) => outlet.send(page),
    end: () => {
      uncount()
      outlet.end()
    },
  })
  return () => {
    uncount()
    leave()
  }
}

/** Sends only events of locks that the caller may read, for as long as it may. Returns a function that unsubscribes. */
function listenAuthorized(
  { auth, backend: { reauthorizer, wallClock } }: Call,
  feed: EventFeed,
  interest: Subscription,
  outlet: EventSink,
): () => void {
  if (reauthorizer === null) return feed.listen(interest, outlet)
  const { permissions } = auth
  const exact = exactlyReadable(permissions, interest.selection)
  let cursor = interest.after
  let sentAt = -Infinity
  reauthorizer.watchStream(auth, ({ code }) => {
    leave()
    // After a change of permissions the listener must start over, to get the state of the locks that it may now read.
    outlet.send([{ cursor: code === 'forbidden' ? null : cursor, event: { type: 'dropped', reason: 'access' } }])
    outlet.end()
  })
  const guarded: EventSink = {
    get isFull() {
      return outlet.isFull
    },
    whenDrained: (drained) => outlet.whenDrained(drained),
    send: (page) => {
      cursor = page.at(-1)?.cursor ?? null
      const shown = exact === null ? readablePart(permissions, page) : page
      // One notice for each hidden page would tell the listener when the locks of other identities change.
      if (shown.length === 0 && Math.abs(wallClock() - sentAt) < hiddenProgressMs) return
      sentAt = wallClock()
      outlet.send(shown.length > 0 ? shown : [{ cursor, event: { type: 'progress' } }])
    },
    end: () => {
      reauthorizer.forget(auth)
      outlet.end()
    },
  }
  const leave = feed.listen({ ...interest, selection: exact ?? interest.selection }, guarded)
  return () => {
    reauthorizer.forget(auth)
    leave()
  }
}

/** The readable part of a selection, if that is a single selection. Listeners can then share its unfiltered pages. */
function exactlyReadable(permissions: Permissions, selection: Selection): Selection | null {
  if ('lock' in selection) return selection
  const [range, another] = permissions.within('read', selection.prefix)
  if (range === undefined || another !== undefined) return null
  return 'lock' in range ? { lock: asLockName(range.lock) } : range
}

function readablePart(permissions: Permissions, page: Page): Page {
  return page.filter(({ event }) => !('lock' in event) || permissions.on('read', event.lock))
}
