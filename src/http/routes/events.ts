// Routes for events: listen to what happens to locks, and read what happened last to one of them.
import { asLockName } from '../../base/ids.ts'
import { lockInPath } from '../access/needs.ts'
import { LockParams } from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { shownEvent } from '../events/encoding.ts'
import { eventId } from '../events/event-id.ts'
import { EventsQuery, EventStream, LastEvents, LastEventsQuery } from '../events/events-api.ts'
import { beginListening, sourceOfEvents } from '../events/listen.ts'
import { limits } from '../../api/limits.ts'
import { checkQueryEncoding } from '../../api/names.ts'
import { InvalidRequest } from '../problem.ts'
import { Routes } from './routes.ts'

export function addEventRoutes(app: App, backend: Backend): void {
  const routes = new Routes('locks', app, backend)
  routes.stream('GET /v1/events', {
    id: 'listen',
    needs: { right: 'read', on: ({ query: { lock, prefix = '' } }) => lock ?? { prefix } },
    summary: 'Listen to what happens to locks',
    query: EventsQuery,
    answers: { 200: EventStream },
    begin: (reply, { query: { lock, prefix, after = '', state }, headers, url }, pass) => {
      checkQueryEncoding(url)
      if (lock !== undefined && prefix !== undefined) throw new InvalidRequest('lock', 'cannot be given with `prefix`')
      const selection = lock === undefined ? { prefix: prefix ?? '' } : { lock: asLockName(lock) }
      // An `EventSource` comes back to its first address, with the newer id in the header.
      const header = headers['last-event-id']
      const last =
        typeof header === 'string' ? { lastId: header, field: 'Last-Event-ID' } : { lastId: after, field: 'after' }
      beginListening(backend, reply, { pass, selection, withState: state !== 'false', ...last })
    },
  })
  routes.read('GET /v1/locks/:lock/events', {
    id: 'readLastEvents',
    needs: { right: 'read', on: lockInPath },
    metric: 'last_events',
    summary: 'Show what happened last to a lock',
    params: LockParams,
    query: LastEventsQuery,
    answers: { 200: LastEvents },
    isLong: true,
    view: ({ params, query }) => {
      const { feed, cluster } = sourceOfEvents(backend)
      return () => {
        const last = feed.lastOf(asLockName(params.lock), Number(query.limit ?? limits.pageDefault))
        const events = last.map(({ cursor, agoMs, event }) => ({
          id: eventId(cluster, cursor),
          agoMs,
          ...shownEvent(event),
        }))
        return { body: { events } }
      }
    },
  })
}
