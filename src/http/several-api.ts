// The schemas of the calls that take and release several locks at once.
import { AcquireBody, Granted, ReleaseBody } from '../api/index.ts'
import {
  ActualEndedBy,
  closed,
  EndedBy,
  LockName,
  orNull,
  Sequence,
  SessionId,
  Token,
  TtlMs,
  ValidForMs,
} from './fields.ts'
import { Reason } from './holders-api.ts'
import { limits } from '../api/limits.ts'
import { Type } from './schema.ts'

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

export const AllGranted = Type.Object(
  {
    locks: Type.Array(Type.Object(grant), { description: 'in the order of the request' }),
    ...request,
    ttlMs: TtlMs,
    validForMs: ValidForMs,
    maxValidForMs: Granted.properties.maxValidForMs,
  },
  { title: 'MultiLockGrant' },
)
export const StillWaitingForAll = Type.Object(request, {
  description: 'still waiting: repeat the call, without a session within 10 s',
})
export const AllReleased = Type.Object({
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
