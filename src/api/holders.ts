// Schemas for the holders and waiters of a lock, as responses show them.
import { holderModes, waitReasons } from '../base/enums.ts'
import {
  ActualHolderMode,
  ActualMode,
  Identity,
  Mode,
  Permits,
  Sequence,
  SessionId,
  MetadataOrNull,
  Token,
} from './fields.ts'
import { attemptFields } from './jobs.ts'
import { count, oneOf, orNull, Type } from './schema.ts'

const waitingShare = {
  permits: Type.Optional(Type.Integer({ ...Permits, description: 'in mode `permits`: how many' })),
  limit: Type.Optional(Type.Integer({ ...Permits, description: 'in mode `permits`: of how many' })),
}
export const Fence = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'in mode `shared`: one number for all who share the lock at a time; read with the token after it',
})
export const Reason = Type.String({ description: 'the reason that was given for revoking or breaking it' })
export const revocation = {
  revoked: Type.Optional(Type.Boolean({ description: 'it was revoked and cannot be renewed; absent otherwise' })),
  reason: Type.Optional(Reason),
}
export const share = { fence: Type.Optional(Fence), ...waitingShare }
export const Holder = Type.Object(
  {
    session: orNull(SessionId),
    owner: orNull(Type.String()),
    identity: Identity,
    mode: oneOf(holderModes, {
      description:
        '`resting`: nobody holds it, but it is kept from others until a minimum hold or a lock delay is over',
    }),
    actualMode: ActualHolderMode,
    token: Token,
    sequence: Sequence,
    heldMs: count('time since the grant'),
    expiresInMs: count('for people; up to a second too long'),
    silentMs: Type.Optional(
      count(
        'in reads of locks, tokens and requests: time since its last renewal, unless `endsInMs` comes before it needs one',
      ),
    ),
    alive: Type.Optional(
      Type.Boolean({ description: 'with `silentMs`: it is at most half the TTL. The client renews after a third' }),
    ),
    endsInMs: Type.Optional(count('in the same reads: time until it ends however often it is renewed')),
    metadata: MetadataOrNull,
    ...share,
    ...attemptFields,
    ...revocation,
  },
  { title: 'Holder' },
)
export const Holders = Type.Array(Holder, { description: 'the first ones, in the order of their tokens' })
export const HolderCount = Type.Optional(count('how many share the lock; absent if nobody does'))
export const QueueLength = count('number of waiting requests')
export const Position = Type.Integer({ minimum: 1, description: '1 is next' })
export const MultiLockCount = Type.Optional(
  count('how many want it together with other locks; they are not in its queue. Absent if nobody does'),
)

export const WaitedMs = count('time since it began to wait')
export const WaitEndsInMs = count('time until it gives up')
const WaitsFor = oneOf(waitReasons, {
  description:
    '`holder`: held in a way that leaves no room; `permits`: too few are free; `rest`: the lock rests; `queue`: there is room, but others came first; `other_lock`: another lock that it wants is not free',
})
const waiter = {
  sequence: Sequence,
  position: Position,
  session: orNull(SessionId),
  requestId: Type.String(),
  owner: orNull(Type.String()),
  identity: Identity,
  mode: Mode,
  actualMode: ActualMode,
  waitedMs: WaitedMs,
  waitEndsInMs: WaitEndsInMs,
  attended: Type.Boolean({ description: 'a call waits for its answer right now' }),
  waitsFor: WaitsFor,
  ...waitingShare,
}
export const Waiter = Type.Object(waiter, { title: 'Waiter' })
export const MultiLockWaiters = Type.Array(
  Type.Object(
    {
      ...waiter,
      locks: Type.Array(Type.String(), { description: 'all that it wants' }),
      busy: Type.Array(Type.String(), { description: 'those that it cannot have now' }),
    },
    { title: 'MultiLockWaiter' },
  ),
  { description: 'the first 10 who want it together with other locks' },
)
export const Blockers = Type.Array(
  Type.Object(
    {
      lock: Type.String(),
      waitsFor: WaitsFor,
      holders: Holders,
      ahead: Type.Array(Waiter, { description: 'the first 10' }),
      aheadCount: count('how many in the queue came before it'),
    },
    { title: 'Blocker' },
  ),
  { description: 'while it waits: why. Its lock, or the first 10 of its locks that it cannot have now' },
)
