// Schemas for the event stream and for the recent events of a lock.
import { holderEvents, waiterEvents } from '../base/enums.ts'
import { AppliedIndex, Cursor, EndedBy, Mode, NameInPath, pageFields, Permits, Sequence, SessionId } from './fields.ts'
import { lockNameLimits } from './formats.ts'
import { Holder } from './holders.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

export const EventsQuery = Type.Object(
  {
    prefix: Type.Optional(
      formatted('lock-name-prefix', { description: 'only locks whose names start with this prefix' }),
    ),
    lock: Type.Optional(
      formatted('lock-name', {
        description: `only this lock; cannot be combined with \`prefix\`. A name has ${lockNameLimits}`,
      }),
    ),
    after: Type.Optional(
      Type.String({ description: 'resume after the event with this id; the `Last-Event-ID` header takes precedence' }),
    ),
    state: Type.Optional(
      oneOf(['true', 'false'], { default: 'true', description: 'whether a `reset` event includes the current state' }),
    ),
  },
  closed,
)
export const LastEventsQuery = Type.Object(pageFields, closed)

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
    id: Type.String({ description: 'the event id, which is the same on every node' }),
    agoMs: count('minimum time since the event'),
    type: oneOf([...holderEvents, ...waiterEvents]),
    lock: Type.String(),
    queueLength: count('number of waiting requests after the event'),
    holder: Type.Optional(Holder),
    waiter: Type.Optional(Waiter),
    endedBy: Type.Optional(EndedBy),
    reason: Type.Optional(Type.String({ description: 'the reason that was given for revoking or breaking the lock' })),
    forced: Type.Optional(
      Type.Boolean({
        description: "true if the holder's session was closed by force or by another identity; otherwise absent",
      }),
    ),
  },
  { title: 'LockEvent' },
)
export const LastEvents = Type.Object({
  lock: NameInPath,
  events: Type.Array(PastEvent, { description: 'the events that this node still retains, newest first' }),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})
