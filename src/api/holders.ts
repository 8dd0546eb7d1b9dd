// Schemas for the holders and waiters of a lock, as responses show them.
import { holderModes, waitReasons } from '../base/enums.ts'
import { Identity, Mode, Permits, Sequence, SessionId, MetadataOrNull, Token } from './fields.ts'
import { attemptFields } from './jobs.ts'
import { withheld, WithheldBy } from './pauses.ts'
import { count, oneOf, orNull, Type } from './schema.ts'

const waitingShare = {
  permits: Type.Optional(
    Type.Integer({ ...Permits, description: 'semaphores only: the number of permits held or requested' }),
  ),
  limit: Type.Optional(Type.Integer({ ...Permits, description: 'semaphores only: the total number of permits' })),
}
export const Fence = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description:
    'shared mode only: a fencing token common to all current holders; for reads, a guard uses this value plus one',
})
export const Reason = Type.String({ description: 'the reason given for revoking or breaking the lock' })
export const revocation = {
  revoked: Type.Optional(
    Type.Boolean({ description: 'true if the grant was revoked and cannot be renewed; otherwise absent' }),
  ),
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
        '`resting` is a cooldown: the lock has no holder, but stays unavailable until a minimum hold time or lock ' +
        'delay has passed',
    }),
    token: Token,
    sequence: Sequence,
    heldMs: count('time since the grant'),
    expiresInMs: count(
      'time until the lease expires; informational, and up to one second too high. 100 years with `neverExpires`',
    ),
    redisKey: Type.Optional(
      Type.Boolean({ description: 'true if a Redis client holds the lock as a key; otherwise absent' }),
    ),
    neverExpires: Type.Optional(Type.Boolean({ description: 'true for a Redis key without a TTL; otherwise absent' })),
    silentMs: Type.Optional(
      count(
        'time since the last renewal; present in reads of locks, tokens and requests, unless the grant ends ' +
          '(`endsInMs`) before it needs a renewal',
      ),
    ),
    alive: Type.Optional(
      Type.Boolean({
        description:
          'present with `silentMs`: true if `silentMs` is at most half the TTL. The Node.js client renews after a ' +
          'third of the TTL',
      }),
    ),
    endsInMs: Type.Optional(
      count('time until the grant ends regardless of renewals; present in reads of locks, tokens and requests'),
    ),
    revokesSession: Type.Optional(
      Type.Boolean({
        description: 'in reads: true if revoking the grant would revoke its whole session; otherwise absent',
      }),
    ),
    metadata: MetadataOrNull,
    ...share,
    ...attemptFields,
    ...revocation,
  },
  { title: 'Holder' },
)
export const Holders = Type.Array(Holder, { description: 'the first holders, in token order' })
export const HolderCount = Type.Optional(count('number of holders that share the lock; absent if it is not shared'))
export const UnclaimedCount = Type.Optional(
  count(
    'number of grants, among the first 100, that no response has told their callers of. They block the lock for at ' +
      'most 30 s, and are not listed as holders. Absent if there are none',
  ),
)
export const QueueLength = count('number of waiting requests')
export const Position = Type.Integer({ minimum: 1, description: 'queue position; 1 is next' })
export const MultiLockCount = Type.Optional(
  count('number of multi-lock requests that wait for this lock; they are not in its queue. Absent if there are none'),
)

export const WaitedMs = count('time since the request began to wait')
export const WaitEndsInMs = count('time until the wait times out')
const WaitsFor = oneOf(waitReasons, {
  description:
    'why the request waits. `holder`: the lock is held in a conflicting mode; `permits`: too few permits are free; ' +
    '`rest`: the lock is withheld, for the reason in `withheldBy`; `queue`: earlier ' +
    'requests are ahead of it; `other_lock`: another lock of the multi-lock request is unavailable',
})
const waiter = {
  sequence: Sequence,
  position: Position,
  session: orNull(SessionId),
  requestId: Type.String(),
  owner: orNull(Type.String()),
  identity: Identity,
  mode: Mode,
  waitedMs: WaitedMs,
  waitEndsInMs: WaitEndsInMs,
  attended: Type.Boolean({ description: 'whether a client call is currently waiting for the result' }),
  waitsFor: WaitsFor,
  withheldBy: WithheldBy,
  ...waitingShare,
}
export const Waiter = Type.Object(waiter, { title: 'Waiter' })
export const MultiLockWaiters = Type.Array(
  Type.Object(
    {
      ...waiter,
      locks: Type.Array(Type.String(), { description: 'all locks of the request' }),
      busy: Type.Array(Type.String(), { description: 'the locks of the request that are currently unavailable' }),
    },
    { title: 'MultiLockWaiter' },
  ),
  { description: 'the waiting multi-lock requests on this page, in sequence order' },
)
export const Blockers = Type.Array(
  Type.Object(
    {
      lock: Type.String(),
      waitsFor: WaitsFor,
      holders: Holders,
      ahead: Type.Array(Waiter, { description: 'the first 10 waiters ahead of the request' }),
      aheadCount: count('number of waiters ahead of the request'),
      ...withheld,
    },
    { title: 'Blocker' },
  ),
  {
    description:
      'present while the request waits: what blocks its lock, or each of the first 10 unavailable locks of a ' +
      'multi-lock request',
  },
)
