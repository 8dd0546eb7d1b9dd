// Schemas for opening, renewing, reading and closing sessions.
import { takenReasons, enumValues } from '../base/enums.ts'
import {
  ActualMode,
  AppliedIndex,
  Cursor,
  Identity,
  Label,
  Metadata,
  Mode,
  pageFields,
  RequestId,
  RequestCount,
  Sequence,
  SessionId,
  MetadataOrNull,
  Token,
  TtlMs,
  ValidForMs,
} from './fields.ts'
import { Position, Reason, revocation } from './holders.ts'
import { limits } from './limits.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

export const SessionParams = Type.Object({ session: SessionId }, closed)
export const SessionsQuery = Type.Object(pageFields, closed)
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
export const OpenSessionResponse = Type.Object({ session: SessionId, ttlMs: TtlMs, validForMs: ValidForMs })
const LostCount = Type.Optional(
  count(
    'how many of its locks were taken from it so far: revoked, broken, held for their `maxHoldMs`, or released by a call that did not name the session. Absent if none; when it grows, read the session',
  ),
)
const TakenGrants = Type.Optional(
  Type.Array(
    Type.Object(
      { token: Token, endedBy: oneOf(enumValues(takenReasons)), reason: Type.Optional(Reason) },
      { title: 'TakenGrant' },
    ),
    {
      description:
        'locks that were recently taken from it, to which `validForMs` does not apply. A `revoked` one is held until it is released or its previous deadline passes; the others have ended. Absent if none',
    },
  ),
)
const renewal = { validForMs: ValidForMs, requests: RequestCount, lost: LostCount, taken: TakenGrants }
export const RenewSessionResponse = Type.Object({ session: SessionId, ttlMs: TtlMs, ...renewal })
export const RenewSessionsResponse = Type.Object({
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
  metadata: MetadataOrNull,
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
  sessions: Type.Array(Type.Object({ ...sessionFacts, requests: RequestCount })),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})
