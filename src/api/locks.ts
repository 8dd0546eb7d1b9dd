// Schemas for the operations on locks and on the requests for them.
import type { Static } from 'typebox'
import { lockKinds, modes, endedByValues } from '../base/enums.ts'
import { locksScannedMax } from '../lockfsm/views/queries.ts'
import {
  ActualEndedBy,
  AppliedIndex,
  consistency,
  Cursor,
  EndedBy,
  Label,
  LockName,
  LocksQuery,
  Metadata,
  Mode,
  Permits,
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
  WaitedMs,
  WaitEndsInMs,
  Waiter,
} from './holders.ts'
import { attemptFields, onceFields, RunOutcome } from './jobs.ts'
import { limits } from './limits.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

// Requests

export const RequestParams = Type.Object({ lock: LockName, requestId: RequestId }, closed)

export const LockSearchQuery = Type.Object(
  {
    ...LocksQuery.properties,
    folders: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          'Group locks whose names are equal up to the first slash after `prefix`, and list each group once in `folders`. A page then has at most 100 locks and folders. Ignored with `only`.',
      }),
    ),
    only: Type.Optional(
      oneOf(lockKinds, {
        description: `\`contended\`: somebody waits for it; \`elections\`: the metadata of its holder begins with the field \`value\`. A page looks through ${locksScannedMax} locks, so it may be empty and still have a cursor`,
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
        description: 'the session that keeps the lock alive; without one the lock has a `ttlMs` of its own',
      }),
    ),
    ttlMs: Type.Optional(
      Type.Integer({
        ...TtlMs,
        description: `only without \`session\`; counted from the grant; ${limits.ttlDefaultMs} if absent`,
      }),
    ),
    mode: Type.Optional(
      oneOf(modes, {
        description:
          '`exclusive`: by one; `shared`: by all who want it so; `permits`: by those who hold at most `limit` permits between them; the last two from cluster version 3 on. If absent: `permits` with `limit`, otherwise `exclusive`',
      }),
    ),
    permits: Type.Optional(
      Type.Integer({ ...Permits, description: 'how many permits, 1 if absent; only with `limit`' }),
    ),
    limit: Type.Optional(
      Type.Integer({
        ...Permits,
        description: 'how many permits there are; all who hold the lock or wait for it must name the same',
      }),
    ),
    waitMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.waitMaxMs,
        default: 0,
        description: `how long the request may wait in the queue; 0 tries once; without \`session\` at most ${limits.callMaxMs}`,
      }),
    ),
    pollMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.callMaxMs,
        description: `how long this call may take; after it the request stays in the queue. If absent: ${limits.pollDefaultMs} with \`session\`, otherwise \`waitMs\`. Without \`session\` from cluster version 2 on`,
      }),
    ),
    minHoldMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.ttlMaxMs,
        default: 0,
        description:
          'how long nobody else gets the lock, counted from the grant, even if it is released before; from cluster version 2 on',
      }),
    ),
    maxHoldMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.ttlMaxMs,
        default: 0,
        description:
          'how long the lock may be held, counted from the grant, however often it is renewed; 0: as long as it is renewed; from cluster version 4 on',
      }),
    ),
    lockDelayMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.lockDelayMaxMs,
        default: 0,
        description:
          'how long nobody else gets the lock after a holder that did not release it; from cluster version 4 on',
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
  },
  closed,
)
export const DowngradeBody = Type.Object({ token: Token }, closed)
export const BreakBody = Type.Object(
  {
    token: Type.Optional(Type.Integer({ ...Token, description: 'only this grant; without it, all, up to 10,000' })),
    reason: Type.Optional(
      formatted('label', { maxLength: limits.labelMax, description: 'for the holder, and for others' }),
    ),
  },
  closed,
)
export const RevokeBody = Type.Object(
  {
    ...BreakBody.properties,
    token: Type.Optional(Type.Integer({ ...Token, description: 'only this grant; without it, all, up to 2,000' })),
  },
  closed,
)
export const CheckBody = Type.Object({ token: Token }, closed)

const Revision = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'higher than any before with this token, so that a late call cannot undo a newer one; default: the next',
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
    maxValidForMs: Type.Optional(
      count('with `maxHoldMs`: how long it can be held from when the request was sent, however often it is renewed'),
    ),
    ...attemptFields,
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
  },
  { description: 'still waiting; the request keeps its place: repeat the call, without a session within 10 s' },
)
export const RenewGrantResponse = Type.Object({
  lock: Type.String(),
  token: Token,
  ttlMs: TtlMs,
  validForMs: ValidForMs,
})
export const DowngradeResponse = Type.Object({ lock: Type.String(), token: Token, mode: Mode, fence: Fence })
export const RevokeResponse = Type.Object({
  lock: Type.String(),
  revoked: count(
    'how many grants this call has revoked (at most 2,000), plus those revoked earlier (counted up to 2,000)',
  ),
  endsInMs: count('time until the last of them ends, unless its holder releases it earlier'),
  holders: Holders,
  sessionCount: count('how many sessions are revoked as a whole, because they cannot give up a single lock'),
  sessions: Type.Array(Type.Object({ session: SessionId, requests: RequestCount }), {
    description: 'the first 10 of these sessions',
  }),
})
export const BreakResponse = Type.Object({
  lock: Type.String(),
  ended: count('how many had it; at most 10,000 are ended at a time'),
  holders: Holders,
})
export const ReleaseResponse = Type.Object({
  lock: Type.String(),
  token: Token,
  released: Type.Unsafe<true>({ type: 'boolean', enum: [true] }),
  repeated: Type.Optional(
    Type.Boolean({
      description:
        'the lock had been released by its token before: by an earlier attempt of this call, or by somebody else',
    }),
  ),
  late: Type.Optional(Type.Boolean({ description: 'the lock had been lost before, but its run counts as done' })),
})
export const CheckResponse = Type.Object({
  valid: Type.Boolean(),
  endedBy: Type.Optional(EndedBy),
  actualEndedBy: ActualEndedBy,
  reason: Type.Optional(Reason),
  holders: { ...Holders, description: 'the first ones, and the one with this token' },
})
export const LockView = Type.Object({
  lock: Type.String(),
  holders: Holders,
  holderCount: HolderCount,
  queueLength: QueueLength,
  queue: Type.Array(Waiter, { description: 'the first 100' }),
  severalCount: MultiLockCount,
  waitingForSeveral: Type.Optional(MultiLockWaiters),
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
      queueLength: QueueLength,
      severalCount: MultiLockCount,
      waitedMs: Type.Optional(count('the longest wait so far; absent if nobody waits')),
    }),
  ),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})
export const RequestView = Type.Object({
  state: oneOf(['waiting', 'granted', 'ended']),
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
  actualEndedBy: ActualEndedBy,
  appliedIndex: AppliedIndex,
})
export const CancelResponse = Type.Object({
  state: oneOf(['withdrawn', 'released', 'none'], { description: 'in every case it no longer waits or holds' }),
})

export const ProclaimResponse = Type.Object({ lock: Type.String(), token: Token, revision: Revision })

// Multi-locks

const listed = { minItems: 1, maxItems: limits.locksPerRequestMax }
const { session, ttlMs, waitMs, pollMs, minHoldMs, maxHoldMs, lockDelayMs, requestId, owner, metadata } =
  AcquireBody.properties

export const AcquireAllBody = Type.Object(
  {
    locks: Type.Array(LockName, {
      ...listed,
      description: 'different names, as they are, not percent-encoded. The request is read and ended under the first',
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
    locks: Type.Array(Type.Object({ lock: LockName, token: Token }, closed), {
      ...listed,
      description: 'each with `lock` and `token`, as they were granted',
    }),
    session: ReleaseBody.properties.session,
  },
  closed,
)

const grant = { lock: Type.String(), token: Token }
const request = { session: orNull(SessionId), requestId: Type.String(), sequence: Sequence }

export const MultiLockGrant = Type.Object(
  {
    locks: Type.Array(Type.Object(grant), { description: 'in the order of the request' }),
    ...request,
    ttlMs: TtlMs,
    validForMs: ValidForMs,
    maxValidForMs: Grant.properties.maxValidForMs,
  },
  { title: 'MultiLockGrant' },
)
export const MultiLockPending = Type.Object(request, {
  description: 'still waiting: repeat the call, without a session within 10 s',
})
export const ReleaseAllResponse = Type.Object({
  released: Type.Array(
    Type.Object({ ...grant, repeated: Type.Optional(Type.Boolean({ description: 'it had been released before' })) }),
  ),
  stale: Type.Array(
    Type.Object({ ...grant, endedBy: EndedBy, actualEndedBy: ActualEndedBy, reason: Type.Optional(Reason) }),
    {
      description: 'tokens that no longer held their locks: the work was not protected by these to its end',
    },
  ),
})
