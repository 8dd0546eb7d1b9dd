// Schemas for the event stream and for the recent events of a lock.
import { holderEvents, waiterEvents } from '../base/enums.ts'
import { AppliedIndex, EndedBy, Mode, Permits, ReadQuery, Sequence, SessionId } from './fields.ts'
import { Holder } from './holders.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

export const EventsQuery = Type.Object(
  {
    prefix: Type.Optional(formatted('lock-name-prefix', { description: 'only locks whose names begin with it' })),
    lock: Type.Optional(formatted('lock-name', { description: 'only this lock; not with `prefix`' })),
    after: Type.Optional(
      Type.String({ description: 'go on after the event with this id; the header `Last-Event-ID` takes precedence' }),
    ),
    state: Type.Optional(
      oneOf(['true', 'false'], { default: 'true', description: 'whether a `reset` brings the present state' }),
    ),
  },
  closed,
)
export const LastEventsQuery = Type.Object(
  { limit: Type.Optional(formatted('page-limit')), ...ReadQuery.properties },
  closed,
)

export const EventStream = Type.String({
  contentMediaType: 'text/event-stream',
  description: 'server-sent events, each with JSON as its data',
})

const Waiter = Type.Object({
  sequence: Sequence,
  session: orNull(SessionId),
  owner: orNull(Type.String()),
  mode: Mode,
  waitedMs: count('time in the queue'),
  permits: Type.Optional(Permits),
  limit: Type.Optional(Permits),
  identity: Holder.properties.identity,
})
const PastEvent = Type.Object(
  {
    id: Type.String({ description: 'the same at every node' }),
    agoMs: count('it happened at least this long ago'),
    type: oneOf([...holderEvents, ...waiterEvents]),
    lock: Type.String(),
    queueLength: count('number of waiting requests after it'),
    holder: Type.Optional(Holder),
    waiter: Type.Optional(Waiter),
    endedBy: Type.Optional(EndedBy),
    reason: Type.Optional(Type.String({ description: 'the reason that was given for revoking or breaking the lock' })),
  },
  { title: 'LockEvent' },
)
export const LastEvents = Type.Object({
  events: Type.Array(PastEvent, { description: 'the newest first, as far as this node remembers' }),
  appliedIndex: AppliedIndex,
})
