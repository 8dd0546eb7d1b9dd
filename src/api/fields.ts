// Fields, query parameters and responses that several parts of the API share.
import { modes, endedByValues } from '../base/enums.ts'
import { lockNameLimits } from './formats.ts'
import { limits } from './limits.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

const idPattern = '^[A-Za-z0-9._:-]{1,128}$'
/** The pattern in words. Generated clients show a description, but seldom a pattern. */
export const idRule = '1 to 128 letters, digits or `._:-`, all in ASCII'

/** The /docs page and generated clients encode a parameter. If their users did so too, they would name another lock. */
export const LockName = formatted('lock-name', {
  description: `the plain name, such as \`jobs/report\`, which \`/docs\` and generated clients encode for you; ${lockNameLimits}`,
})
export const LockNameInBody = formatted('lock-name', { description: `${lockNameLimits}; not percent-encoded` })
export const NameInPath = Type.String({
  description: 'the name in the path, as the node decoded it; compare it with the requested name',
})
export const SessionId = Type.String({
  pattern: idPattern,
  description: 'the session id returned when the session was opened',
})
export const RequestId = Type.String({
  pattern: idPattern,
  description:
    `idempotency key: a retry with the same id has no additional effect. It has ${idRule}, and at least ` +
    `${limits.requestIdAloneMin} without a session. Use a random value, because two callers with the same identity ` +
    'and the same id are treated as one',
})
export const Token = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'fencing token; it increases with every grant',
})
export const Sequence = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'queue order; the lowest number is served first',
})
export const TtlMs = Type.Integer({ minimum: limits.ttlMinMs, maximum: limits.ttlMaxMs })
export const ValidForMs = count(
  "how long the lease is guaranteed to last, measured on the client's monotonic clock from just before it sent this " +
    'request',
)
export const RenewInMs = Type.Optional(
  count('when the next renewal is due, measured from the same moment as `validForMs`; not for a lock in a session'),
)
export const Mode = oneOf(modes)
export const Permits = Type.Integer({ minimum: 1, maximum: limits.permitsMax })
export const EndedBy = oneOf(endedByValues)

export const Label = formatted('label', {
  maxLength: limits.labelMax,
  description: `a label visible to other clients; at most ${limits.labelMax} characters`,
})
export const Identity = Type.Optional(
  Type.String({
    description: 'the authenticated identity that owns it; absent if it was created without an access key or JWT',
  }),
)
export const Metadata = Type.Unsafe<Readonly<Record<string, unknown>>>({
  type: 'object',
  additionalProperties: true,
  description:
    `a JSON object visible to other clients; at most ${limits.metadataBytesMax} bytes as JSON text; an integer ` +
    'beyond 2^53 - 1, or another number that a double would round, is rejected, so send it as a string',
})
export const MetadataOrNull = Type.Unsafe<Readonly<Record<string, unknown>> | null>({
  type: ['object', 'null'],
  additionalProperties: true,
})
export const AppliedIndex = Type.Optional(
  count('with `consistency=stale`: the last log entry that this node had applied'),
)

export const LockParams = Type.Object({ lock: LockName }, closed)
export const consistency = Type.Optional(
  oneOf(['linearizable', 'stale'], {
    default: 'linearizable',
    description:
      "`stale` reads this node's applied state without contacting other nodes, so the result may be out of date",
  }),
)
export const pageFields = {
  // Query parameters are validated as strings, without conversion. The OpenAPI document declares this one as a number.
  limit: Type.Optional(formatted('page-limit')),
  cursor: Type.Optional(
    Type.String({ pattern: '^[A-Za-z0-9_-]{1,1000}$', description: '`cursor` of the previous page' }),
  ),
  consistency,
}

export const NoQuery = Type.Object({}, closed)
export const ReadQuery = Type.Object({ consistency }, closed)
export const LocksQuery = Type.Object(
  {
    prefix: Type.Optional(
      formatted('lock-name-prefix', { description: 'only locks whose names start with this prefix' }),
    ),
    ...pageFields,
  },
  closed,
)
export const Cursor = orNull(
  Type.String({ description: 'cursor for the next page, even after a short one; null on the last page' }),
)

/** In the response to a renewal, this count tells the client when another caller has released one of its locks. */
export const RequestCount = count('number of locks that the session holds or waits for')
export const NoContent = Type.Null()
