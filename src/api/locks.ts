// Schemas for the operations on locks and on the requests for them.
import type { Static } from 'typebox'
import { lockKinds, modes, endedByValues } from '../base/enums.ts'
import { allHoldersMax, locksScannedMax } from '../lockfsm/views/queries.ts'
import {
  AppliedIndex,
  consistency,
  Cursor,
  EndedBy,
  Label,
  LockName,
  LockNameInBody,
  LocksQuery,
  Metadata,
  Mode,
  NameInPath,
  pageFields,
  Permits,
  RenewInMs,
  RequestId,
  RequestCount,
  Sequence,
  SessionId,
  Token,
  TtlMs,
  ValidForMs,
} from './fields.ts'
import {
  Fence,
  HolderCount,
  Holders,
  Blockers,
  Position,
  QueueLength,
  Reason,
  MultiLockCount,
  MultiLockWaiters,
  share,
  UnclaimedCount,
  WaitedMs,
  WaitEndsInMs,
  Waiter,
} from './holders.ts'
import { attemptFields, Cause, onceFields, RunOutcome } from './jobs.ts'
import { limits } from './limits.ts'
import { LockPause, withheld } from './pauses.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

// Requests

export const RequestParams = Type.Object({ lock: LockName, requestId: RequestId }, closed)

export const LockQuery = Type.Object(pageFields, closed)
export const LockSearchQuery = Type.Object(
  {
    ...LocksQuery.properties,
    allHolders: Type.Optional(
      oneOf(['true', 'false'], {
        description: `List all holders of each lock that has at most ${allHoldersMax}, instead of the first ten.`,
      }),
    ),
    folders: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          'Group locks whose names are equal up to the first slash after `prefix`, and list each group once in `folders`. A page then has at most 100 locks and folders. Ignored with `only`.',
      }),
    ),
    only: Type.Optional(
      oneOf(lockKinds, {
        description:
          "`contended`: locks with waiters; `elections`: locks whose holder's metadata begins with the field " +
          '`value`; `campaigns`: also locks whose first waiter has that field. ' +
          `One page scans at most ${locksScannedMax} locks, so it may be empty and still have a cursor`,
      }),
    ),
  },
  closed,
)
export const RequestQuery = Type.Object({ session: Type.Optional(SessionId) }, closed)
export const RequestReadQuery = Type.Object({ session: Type.Optional(SessionId), consistency }, closed)

export const AcquireBody = Type.Object(
  {
    session: Type.Optional(
      Type.String({
        ...SessionId,
        description: 'the session that keeps the lock alive; without a session, the lock has its own `ttlMs`',
      }),
    ),
    ttlMs: Type.Optional(
      Type.Integer({
        ...TtlMs,
        description: `the lease duration, counted from the grant; only without \`session\`; default ${limits.ttlDefaultMs}`,
      }),
    ),
    mode: Type.Optional(
      oneOf(modes, {
        description:
          '`exclusive`: one holder; `shared`: any number of shared holders (a read lock); `permits`: a semaphore ' +
          'with `limit` permits. The default is `permits` if ' +
          '`limit` is given, otherwise `exclusive`',
      }),
    ),
    permits: Type.Optional(
      Type.Integer({ ...Permits, description: 'number of permits to acquire; only with `limit`; default 1' }),
    ),
    limit: Type.Optional(
      Type.Integer({
        ...Permits,
        description: 'total number of permits of the semaphore; all holders and waiters must use the same value',
      }),
    ),
    waitMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.waitMaxMs,
        description: `how long the request may wait in the queue; the default, 0, tries once; without \`pollMs\` at most ${limits.callMaxMs}`,
      }),
    ),
    pollMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.callMaxMs,
        description:
          'how long this HTTP call may wait (long polling); it then gets a 202, and the request stays queued. Without ' +
          'it, the call lasts until the grant or the end of `waitMs`',
      }),
    ),
    minHoldMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.ttlMaxMs,
        description:
          'minimum hold time: the lock stays unavailable to others for this long after the grant, even if it is ' +
          'released earlier; default 0',
      }),
    ),
    maxHoldMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.ttlMaxMs,
        description:
          'maximum hold time: the grant ends this long after it was made, regardless of renewals; the default, 0, ' +
          'means no limit',
      }),
    ),
    lockDelayMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.lockDelayMaxMs,
        description:
          'lock delay: how long the lock stays unavailable after a holder loses it without releasing it; default 0',
      }),
    ),
    ...onceFields,
    requestId: Type.Optional(RequestId),
    owner: Type.Optional(Label),
    metadata: Type.Optional(Metadata),
  },
  closed,
)
export const RenewGrantBody = Type.Object({ token: Token, ttlMs: Type.Optional(TtlMs) }, closed)
export const ReleaseBody = Type.Object(
  {
    token: Token,
    session: Type.Optional(
      Type.String({ ...SessionId, description: 'if given, it must be the session that holds the lock' }),
    ),
    outcome: Type.Optional(RunOutcome),
    cause: Type.Optional(Cause),
  },
  closed,
)
export const DowngradeBody = Type.Object({ token: Token }, closed)
export const BreakBody = Type.Object(
  {
    token: Type.Optional(
      Type.Integer({ ...Token, description: 'only the grant with this token; if absent, all grants, up to 10,000' }),
    ),
    reason: Type.Optional(
      formatted('label', {
        maxLength: limits.labelMax,
        description: 'a reason that is shown to the holder and to other clients',
      }),
    ),
  },
  closed,
)
export const RevokeBody = Type.Object(
  {
    ...BreakBody.properties,
    token: Type.Optional(
      Type.Integer({ ...Token, description: 'only the grant with this token; if absent, all grants, up to 2,000' }),
    ),
  },
  closed,
)
export const CheckBody = Type.Object({ token: Token }, closed)

const Revision = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description:
    'must exceed every earlier revision for this token, so that a delayed call cannot overwrite a newer one; the ' +
    'default is the next revision',
})

export const ProclaimBody = Type.Object({ token: Token, metadata: Metadata, revision: Type.Optional(Revision) }, closed)

// Responses

export const Grant = Type.Object(
  {
    lock: Type.String(),
    token: Token,
    session: orNull(SessionId),
    requestId: Type.String(),
    mode: Mode,
    sequence: Sequence,
    ttlMs: TtlMs,
    validForMs: ValidForMs,
    renewInMs: RenewInMs,
    maxValidForMs: Type.Optional(
      count(
        'with `maxHoldMs`: the longest that the lock can be held regardless of renewals, measured from when the ' +
          'request was sent',
      ),
    ),
    ...attemptFields,
    mustConfirm: Type.Optional(
      Type.Boolean({ description: 'with `confirm`: true until the grant is confirmed; otherwise absent' }),
    ),
    ...share,
  },
  { title: 'Grant' },
)
export const QueuePosition = Type.Object(
  {
    lock: Type.String(),
    session: orNull(SessionId),
    requestId: Type.String(),
    sequence: Sequence,
    position: Position,
    queueLength: QueueLength,
    pause: LockPause,
  },
  {
    description:
      'still waiting; the request keeps its queue position. Without a session, send the same call again within 10 s. A ' +
      'session gets the lock in its turn, and keeps it without another call',
  },
)
export const RenewGrantResponse = Type.Object({
  lock: Type.String(),
  token: Token,
  ttlMs: TtlMs,
  validForMs: ValidForMs,
  renewInMs: RenewInMs,
})
export const DowngradeResponse = Type.Object({ lock: Type.String(), token: Token, mode: Mode, fence: Fence })
export const RevokeResponse = Type.Object({
  lock: Type.String(),
  revoked: count(
    'number of grants that this call revoked (at most 2,000), plus those revoked earlier (counted up to 2,000)',
  ),
  endsInMs: count('time until the last revoked grant ends, unless its holder releases it earlier'),
  holders: Holders,
  sessionCount: count(
    'number of sessions that were revoked entirely because they do not support revoking a single lock',
  ),
  sessions: Type.Array(Type.Object({ session: SessionId, requests: RequestCount }), {
    description: 'the first 10 of these sessions',
  }),
})
export const BreakResponse = Type.Object({
  lock: Type.String(),
  ended: count('number of grants that were ended; at most 10,000 per call'),
  holders: Holders,
})
const GivenUp = Type.Optional(
  Type.Boolean({
    description:
      'true if the lock belonged to a run, which was given up because a release with this token had no `outcome`',
  }),
)
export const ReleaseResponse = Type.Object({
  lock: Type.String(),
  token: Token,
  released: Type.Unsafe<true>({ type: 'boolean', enum: [true], description: 'always true' }),
  repeated: Type.Optional(
    Type.Boolean({
      description:
        'true if the lock had already been released with this token, by an earlier attempt of this call or by ' +
        'another caller',
    }),
  ),
  late: Type.Optional(
    Type.Boolean({
      description:
        'true if the lock had already been lost, or released without an outcome, but its run is still recorded as done',
    }),
  ),
  givenUp: GivenUp,
})
export const CheckResponse = Type.Object({
  lock: NameInPath,
  valid: Type.Boolean(),
  endedBy: Type.Optional(EndedBy),
  reason: Type.Optional(Reason),
  holders: { ...Holders, description: 'the first holders, and the holder with this token' },
})
export const LockView = Type.Object({
  lock: Type.String(),
  holders: { ...Holders, description: 'the holders on this page, in token order' },
  holderCount: HolderCount,
  unclaimedCount: UnclaimedCount,
  queueLength: QueueLength,
  queue: Type.Array(Waiter, { description: 'the waiters on this page, in queue order' }),
  severalCount: MultiLockCount,
  waitingForSeveral: Type.Optional(MultiLockWaiters),
  ...withheld,
  cursor: Type.Optional(
    orNull(
      Type.String({
        description:
          'cursor for the next page of all three lists, to each of which `limit` applies; null on the last page',
      }),
    ),
  ),
  appliedIndex: AppliedIndex,
})
const Folder = Type.Object({
  prefix: Type.String({ description: 'The common prefix of the locks in the folder. It ends with a slash.' }),
  lockCount: count('The number of locks in the folder and its subfolders, counted up to 200.'),
  hasMore: Type.Boolean({ description: 'Whether the folder has more locks than were counted.' }),
})
export const LocksView = Type.Object({
  folders: Type.Optional(Type.Array(Folder, { description: 'With `folders`: the groups of two or more locks.' })),
  locks: Type.Array(
    Type.Object({
      lock: Type.String(),
      holders: Holders,
      holderCount: HolderCount,
      unclaimedCount: UnclaimedCount,
      queueLength: QueueLength,
      severalCount: MultiLockCount,
      waitedMs: Type.Optional(count('the longest current wait; absent if there are no waiters')),
      ...withheld,
    }),
  ),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})
export const RequestView = Type.Object({
  lock: NameInPath,
  state: oneOf(['waiting', 'granted', 'unclaimed', 'ended'], {
    description:
      '`unclaimed`: the lock is reserved for the request, but no call was waiting for it. Retry the acquire to get the ' +
      'grant before it is reclaimed',
  }),
  session: Type.Optional(orNull(SessionId)),
  sequence: Type.Optional(Sequence),
  position: Type.Optional(Position),
  queueLength: Type.Optional(QueueLength),
  waitedMs: Type.Optional(WaitedMs),
  waitEndsInMs: Type.Optional(WaitEndsInMs),
  blockedBy: Type.Optional(Blockers),
  token: Type.Optional(orNull(Token)),
  endedBy: Type.Optional(
    Type.Unsafe<Static<typeof EndedBy> | null>({ type: ['string', 'null'], enum: [...endedByValues, null] }),
  ),
  appliedIndex: AppliedIndex,
})
export const CancelResponse = Type.Object({
  lock: NameInPath,
  state: oneOf(['withdrawn', 'released', 'none'], {
    description: 'what the call did; in every case the request no longer waits for or holds the lock',
  }),
})

export const ProclaimResponse = Type.Object({ lock: Type.String(), token: Token, revision: Revision })

// Multi-locks

const listed = { minItems: 1, maxItems: limits.locksPerRequestMax }
const { session, ttlMs, waitMs, pollMs, minHoldMs, maxHoldMs, lockDelayMs, requestId, owner, metadata } =
  AcquireBody.properties

export const AcquireAllBody = Type.Object(
  {
    locks: Type.Array(LockNameInBody, {
      ...listed,
      description: 'distinct lock names, not percent-encoded. Use the first name to read or cancel the request',
    }),
    session,
    ttlMs,
    waitMs,
    pollMs,
    minHoldMs,
    maxHoldMs,
    lockDelayMs,
    requestId,
    owner,
    metadata,
  },
  closed,
)
export const ReleaseAllBody = Type.Object(
  {
    locks: Type.Array(Type.Object({ lock: LockNameInBody, token: Token }, closed), {
      ...listed,
      description: 'the `lock` and `token` of each grant',
    }),
    session: ReleaseBody.properties.session,
  },
  closed,
)

const grant = { lock: Type.String(), token: Token }
const request = { session: orNull(SessionId), requestId: Type.String(), sequence: Sequence }

export const MultiLockGrant = Type.Object(
  {
    locks: Type.Array(Type.Object(grant), { description: 'the grants, in the order of the request' }),
    ...request,
    ttlMs: TtlMs,
    validForMs: ValidForMs,
    renewInMs: RenewInMs,
    maxValidForMs: Grant.properties.maxValidForMs,
  },
  { title: 'MultiLockGrant' },
)
export const MultiLockPending = Type.Object(
  { ...request, pause: LockPause },
  {
    description: 'still waiting. Send the same call again, within 10 s if it has no session',
  },
)
export const ReleaseAllResponse = Type.Object({
  released: Type.Array(
    Type.Object({
      ...grant,
      repeated: Type.Optional(Type.Boolean({ description: 'true if the lock had already been released' })),
      givenUp: GivenUp,
    }),
  ),
  stale: Type.Array(Type.Object({ ...grant, endedBy: EndedBy, reason: Type.Optional(Reason) }), {
    description: 'tokens that no longer held their locks; these locks did not protect the work until it finished',
  }),
})
