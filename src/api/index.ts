// The HTTP contract as schemas. They validate requests, serialise answers, produce the OpenAPI document, and give both
// ends of a call their types. Rules that involve two fields are in the routes.
import { Type } from '../http/schema.ts'
import type { Static } from 'typebox'
import { searchedMax } from '../lockfsm/search-views.ts'
import { errorCodes } from './errors.ts'
import type { ErrorCode } from './errors.ts'
import {
  ActualEndedBy,
  ActualMode,
  AppliedIndex,
  closed,
  count,
  EndedBy,
  formatted,
  Identity,
  Label,
  LockName,
  Metadata,
  Mode,
  oneOf,
  orNull,
  Permits,
  RequestId,
  Sequence,
  SessionId,
  ShownMetadata,
  Token,
  TtlMs,
  ValidForMs,
} from '../http/fields.ts'
import { Fence, HolderCount, Holders, Obstacles, Position, QueueLength, Reason, share } from '../http/holders-api.ts'
import { revocation, SeveralCount, SeveralWaiters, WaitedMs, WaitEndsInMs, Waiter } from '../http/holders-api.ts'
import { limits } from './limits.ts'
import { modes, lockKinds, takenEndings, waysToEnd, wordsOf } from '../base/enums.ts'
import { attemptFields, onceFields, Run, RunOutcome } from '../http/jobs-api.ts'

export * from '../http/access/access-api.ts'
export * from '../http/cluster-api.ts'
export { Holder } from '../http/holders-api.ts'
export * from '../http/jobs-api.ts'
export * from '../http/proclaim-api.ts'

// ---- paths and queries

export const LockParams = Type.Object({ lock: LockName }, closed)
export const SessionParams = Type.Object({ session: SessionId }, closed)
export const RequestParams = Type.Object({ lock: LockName, requestId: RequestId }, closed)

const consistency = Type.Optional(
  oneOf(['linearizable', 'stale'], {
    default: 'linearizable',
    description: '`stale` is what this node has applied, which may be old, without asking the others',
  }),
)
const page = {
  // Query parameters are validated as texts, without conversion. (In the OpenAPI document this one is a number.)
  limit: Type.Optional(formatted('page-limit')),
  cursor: Type.Optional(
    Type.String({ pattern: '^[A-Za-z0-9_-]{1,1000}$', description: '`cursor` of the previous page' }),
  ),
  consistency,
}

export const NoQuery = Type.Object({}, closed)
export const ReadQuery = Type.Object({ consistency }, closed)
export const SessionsQuery = Type.Object(page, closed)
export const LocksQuery = Type.Object(
  {
    prefix: Type.Optional(formatted('lock-name-prefix', { description: 'only locks whose names begin with it' })),
    ...page,
  },
  closed,
)
export const LockSearchQuery = Type.Object(
  {
    ...LocksQuery.properties,
    only: Type.Optional(
      oneOf(lockKinds, {
        description: `\`contended\`: somebody waits for it; \`elections\`: the metadata of its holder begins with the field \`value\`. A page looks through ${searchedMax} locks, so it may be empty and still have a cursor`,
      }),
    ),
  },
  closed,
)
export const CloseSessionQuery = Type.Object(
  {
    revoke: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          "the safe way to close another client's session: it is not renewed again, and keeps each lock until the client releases it or the session's deadline passes; from cluster version 5 on",
      }),
    ),
    force: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          "closes another client's session at once, although that client may still be working: its locks pass on after their `lockDelayMs`; not with `revoke`",
      }),
    ),
    reason: Type.Optional(
      formatted('label', {
        maxLength: limits.labelMax,
        description: 'for the audit log and, with `revoke`, the holder',
      }),
    ),
  },
  closed,
)
export const RequestQuery = Type.Object({ session: Type.Optional(SessionId) }, closed)
export const RequestReadQuery = Type.Object({ session: Type.Optional(SessionId), consistency }, closed)

// ---- bodies
//
// Generated clients send every `default`, so a field has one only if that value is valid beside all other fields.

export const OpenSessionBody = Type.Object(
  {
    ttlMs: Type.Optional(Type.Integer({ ...TtlMs, default: limits.ttlDefaultMs })),
    name: Type.Optional(Label),
    metadata: Type.Optional(Metadata),
    requestId: Type.Optional(RequestId),
    supportsRevoke: Type.Optional(
      Type.Boolean({
        description:
          'the client does not count a renewal for the locks that its response lists in `taken`, nor for a lock whose deadline has already passed. Without this, revoking one lock revokes the whole session. No effect before cluster version 5',
      }),
    ),
  },
  closed,
)
export const RenewSessionBody = Type.Object({ ttlMs: Type.Optional(TtlMs) }, closed)
export const RenewSessionsBody = Type.Object(
  { sessions: Type.Array(SessionId, { maxItems: limits.sessionsPerRenewalMax }) },
  closed,
)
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
// ---- answers

export const Nothing = Type.Null()

const Cursor = orNull(Type.String({ description: 'for the next page; null on the last' }))

export const SessionOpened = Type.Object({ session: SessionId, ttlMs: TtlMs, validForMs: ValidForMs })
/** The number of locks of a session. From the answer to a renewal the owner learns that somebody else has released one. */
const Requests = count('number of locks that it holds or waits for')
const Lost = Type.Optional(
  count(
    'how many of its locks were taken from it so far: revoked, broken, held for their `maxHoldMs`, or released by a call that did not name the session. Absent if none; when it grows, read the session',
  ),
)
const Taken = Type.Optional(
  Type.Array(
    Type.Object(
      { token: Token, endedBy: oneOf(wordsOf(takenEndings)), reason: Type.Optional(Reason) },
      { title: 'TakenGrant' },
    ),
    {
      description:
        'locks that were recently taken from it, to which `validForMs` does not apply. A `revoked` one is held until it is released or its previous deadline passes; the others have ended. Absent if none',
    },
  ),
)
const renewal = { validForMs: ValidForMs, requests: Requests, lost: Lost, taken: Taken }
export const SessionRenewed = Type.Object({ session: SessionId, ttlMs: TtlMs, ...renewal })
export const SessionsRenewed = Type.Object({
  renewed: Type.Array(Type.Object({ session: SessionId, ...renewal })),
  gone: Type.Array(SessionId, { description: 'ended, revoked or unknown' }),
  revoked: Type.Optional(
    Type.Array(Type.Object({ session: SessionId, reason: Type.Optional(Reason) }), {
      description: 'those of `gone` that were revoked, and keep their locks until their previous deadline',
    }),
  ),
  notOwned: Type.Optional(Type.Array(SessionId, { description: 'of another identity, and not renewed' })),
})
const sessionFacts = {
  session: SessionId,
  name: orNull(Type.String()),
  identity: Identity,
  ttlMs: TtlMs,
  expiresInMs: count('for people; up to a second too long'),
  metadata: ShownMetadata,
  ...revocation,
}
export const SessionView = Type.Object({
  ...sessionFacts,
  holds: Type.Array(Type.Object({ lock: Type.String(), token: Token, mode: Mode, actualMode: ActualMode })),
  waits: Type.Array(
    Type.Object({ lock: Type.String(), sequence: Sequence, position: Position, requestId: Type.String() }),
  ),
  appliedIndex: AppliedIndex,
})
export const SessionsView = Type.Object({
  sessions: Type.Array(Type.Object({ ...sessionFacts, requests: Requests })),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})

export const Granted = Type.Object(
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
export const StillWaiting = Type.Object(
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
export const GrantRenewed = Type.Object({ lock: Type.String(), token: Token, ttlMs: TtlMs, validForMs: ValidForMs })
export const Downgraded = Type.Object({ lock: Type.String(), token: Token, mode: Mode, fence: Fence })
export const LockRevoked = Type.Object({
  lock: Type.String(),
  revoked: count(
    'how many grants this call has revoked (at most 2,000), plus those revoked earlier (counted up to 2,000)',
  ),
  endsInMs: count('time until the last of them ends, unless its holder releases it earlier'),
  holders: Holders,
  sessionCount: count('how many sessions are revoked as a whole, because they cannot give up a single lock'),
  sessions: Type.Array(Type.Object({ session: SessionId, requests: Requests }), {
    description: 'the first 10 of these sessions',
  }),
})
export const LockBroken = Type.Object({
  lock: Type.String(),
  ended: count('how many had it; at most 10,000 are ended at a time'),
  holders: Holders,
})
export const Released = Type.Object({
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
export const Checked = Type.Object({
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
  severalCount: SeveralCount,
  waitingForSeveral: Type.Optional(SeveralWaiters),
  appliedIndex: AppliedIndex,
})
export const LocksView = Type.Object({
  locks: Type.Array(
    Type.Object({
      lock: Type.String(),
      holders: Holders,
      holderCount: HolderCount,
      queueLength: QueueLength,
      severalCount: SeveralCount,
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
  blockedBy: Type.Optional(Obstacles),
  token: Type.Optional(orNull(Token)),
  endedBy: Type.Optional(
    Type.Unsafe<Static<typeof EndedBy> | null>({ type: ['string', 'null'], enum: [...waysToEnd, null] }),
  ),
  actualEndedBy: ActualEndedBy,
  appliedIndex: AppliedIndex,
})
export const RequestCancelled = Type.Object({
  state: oneOf(['withdrawn', 'released', 'none'], { description: 'in every case it no longer waits or holds' }),
})

export const Healthy = Type.Object({ status: oneOf(['ok']) })
export const MetricsText = Type.String()
export const BackupFile = Type.Unsafe<Uint8Array>({ type: 'string', format: 'binary' })

// ---- errors

/** The id of the shared schema for problems. */
export const problemId = 'Problem'

export const Problem = Type.Object(
  {
    type: Type.String({ description: '`urn:holdfast:error:<code>`' }),
    title: Type.String(),
    status: Type.Integer(),
    code: Type.Unsafe<ErrorCode>({
      type: 'string',
      enum: errorCodes,
      description: 'for programs: the set of codes is closed',
    }),
    detail: Type.String({ description: 'for people' }),
    instance: Type.Optional(Type.String({ description: 'id of this occurrence; the log of the node has it, too' })),
    field: Type.Optional(Type.String({ description: 'the wrong field of the body, path, query or headers' })),
    requestId: Type.Optional(Type.String()),
    session: Type.Optional(orNull(SessionId)),
    token: Type.Optional(Token),
    endedBy: Type.Optional(EndedBy),
    actualEndedBy: ActualEndedBy,
    ...revocation,
    run: Type.Optional(Run),
    lock: Type.Optional(Type.String({ description: 'of several locks that were asked for: one that was not free' })),
    holders: Type.Optional(Holders),
    queueLength: Type.Optional(QueueLength),
    limit: Type.Optional(Type.String({ description: 'which limit is reached' })),
    max: Type.Optional(Type.Integer({ description: 'its value' })),
    identity: Type.Optional(Type.String({ description: 'whose limit it is' })),
    revision: Type.Optional(count('that of the metadata which the holder has')),
    allow: Type.Optional(Type.Array(Type.String(), { description: 'methods of this path' })),
  },
  { $id: problemId, description: 'RFC 9457' },
)
