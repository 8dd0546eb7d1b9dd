// Schemas for opening, renewing, reading and closing sessions.
import { takenReasons, enumValues } from '../base/enums.ts'
import {
  AppliedIndex,
  Cursor,
  Identity,
  Label,
  Metadata,
  Mode,
  pageFields,
  RenewInMs,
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
export const SessionsQuery = Type.Object(
  {
    prefix: Type.Optional(
      Type.String({ ...Label, description: 'only sessions whose name or id starts with this text' }),
    ),
    ...pageFields,
  },
  closed,
)
export const CloseSessionQuery = Type.Object(
  {
    revoke: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          "the safe way to close another client's session: it can no longer be renewed, and keeps each lock until " +
          "the client releases it or the session's deadline passes",
      }),
    ),
    force: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          "closes another client's session immediately, although that client may still be working; its locks become " +
          'available after their `lockDelayMs`. Cannot be combined with `revoke`',
      }),
    ),
    reason: Type.Optional(
      formatted('label', {
        maxLength: limits.labelMax,
        description: 'a reason for the audit log; with `revoke`, it is also shown to the holder',
      }),
    ),
  },
  closed,
)
export const OpenSessionBody = Type.Object(
  {
    ttlMs: Type.Optional(Type.Integer({ ...TtlMs, description: `the lease duration; default ${limits.ttlDefaultMs}` })),
    name: Type.Optional(Label),
    metadata: Type.Optional(Metadata),
    requestId: Type.Optional(RequestId),
    supportsRevoke: Type.Optional(
      Type.Boolean({
        description:
          'declares that the client does not apply a renewal to locks that the response lists in `taken`, or to a ' +
          'lock whose deadline has already passed. Without this, revoking one lock revokes the whole session',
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
export const OpenSessionResponse = Type.Object({
  session: SessionId,
  ttlMs: TtlMs,
  validForMs: ValidForMs,
  renewInMs: RenewInMs,
})
const LostCount = Type.Optional(
  count(
    'number of locks that the session has lost so far: revoked, broken, ended by `maxHoldMs`, or released by a call ' +
      'that did not name the session. Absent if none. When it increases, read the tokens of the session',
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
        'locks that the session recently lost, to which `validForMs` does not apply. A `revoked` lock is held until ' +
        'it is released or its previous deadline passes; the others have ended. Absent if none',
    },
  ),
)
const renewal = {
  validForMs: ValidForMs,
  renewInMs: RenewInMs,
  requests: RequestCount,
  lost: LostCount,
  taken: TakenGrants,
}
export const RenewSessionResponse = Type.Object({ session: SessionId, ttlMs: TtlMs, ...renewal })
export const RenewSessionsResponse = Type.Object({
  renewed: Type.Array(Type.Object({ session: SessionId, ...renewal })),
  gone: Type.Array(SessionId, { description: 'sessions that have ended, were revoked or are unknown' }),
  revoked: Type.Optional(
    Type.Array(Type.Object({ session: SessionId, reason: Type.Optional(Reason) }), {
      description: 'the sessions in `gone` that were revoked; they keep their locks until their previous deadline',
    }),
  ),
  notOwned: Type.Optional(
    Type.Array(SessionId, { description: 'sessions that belong to another identity and were not renewed' }),
  ),
})
const sessionFacts = {
  session: SessionId,
  name: orNull(Type.String()),
  identity: Identity,
  ttlMs: TtlMs,
  expiresInMs: count('time until the session expires; informational, and up to one second too high'),
  metadata: MetadataOrNull,
  ...revocation,
}
export const SessionView = Type.Object({
  ...sessionFacts,
  holds: Type.Array(Type.Object({ lock: Type.String(), token: Token, mode: Mode, revoked: revocation.revoked })),
  waits: Type.Array(
    Type.Object({ lock: Type.String(), sequence: Sequence, position: Position, requestId: Type.String() }),
  ),
  appliedIndex: AppliedIndex,
})
export const SessionTokensView = Type.Object({
  session: SessionId,
  tokens: Type.Array(Token, {
    description: 'the tokens of all locks that the session holds, including revoked ones, in ascending order',
  }),
  appliedIndex: AppliedIndex,
})
export const SessionsView = Type.Object({
  sessions: Type.Array(Type.Object({ ...sessionFacts, requests: RequestCount })),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})
