// Fields, query parameters and responses that several parts of the API share.
import { holderModes, modes, endedByValues } from '../base/enums.ts'
import { formatRule } from './formats.ts'
import { limits } from './limits.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

const idPattern = '^[A-Za-z0-9._:-]{1,128}$'

export const LockName = formatted('lock-name', { description: formatRule('lock-name') })
export const SessionId = Type.String({
  pattern: idPattern,
  description: 'id of the session, as the call that opened it returned it',
})
export const RequestId = Type.String({
  pattern: idPattern,
  description:
    'names the request, so that repeating it has no second effect. Without a session it must have at least ' +
    `${limits.requestIdAloneMin} characters; make it random, because two callers with the same id count as one`,
})
export const Token = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'fencing token: every grant gets a higher one',
})
export const Sequence = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'order in the queue: the lowest is served first',
})
export const TtlMs = Type.Integer({ minimum: limits.ttlMinMs, maximum: limits.ttlMaxMs })
export const ValidForMs = count(
  'how long it surely lasts, counted on your own monotonic clock from the moment before you sent this request',
)
export const Mode = oneOf(modes)
export const Permits = Type.Integer({ minimum: 1, maximum: limits.permitsMax })
export const EndedBy = oneOf(endedByValues)

/** A field that the header `Holdfast-Api` can mask has a second one beside it, with the real value. */
const unmasked = (field: string) => ({
  description: `the real value of \`${field}\`, whatever the header \`Holdfast-Api\` says; absent in events, which are never masked`,
})
export const ActualMode = Type.Optional(oneOf(modes, unmasked('mode')))
export const ActualHolderMode = Type.Optional(oneOf(holderModes, unmasked('mode')))
export const ActualEndedBy = Type.Optional(oneOf(endedByValues, unmasked('endedBy')))

export const Label = formatted('label', {
  maxLength: limits.labelMax,
  description: `shown to others; at most ${limits.labelMax} characters`,
})
export const Identity = Type.Optional(
  Type.String({ description: 'whose it is, as a key or token has proved; absent if it was taken without one' }),
)
export const Metadata = Type.Unsafe<Readonly<Record<string, unknown>>>({
  type: 'object',
  additionalProperties: true,
  description: `shown to others; at most ${limits.metadataBytesMax} bytes as JSON text; its numbers are doubles`,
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
    description: '`stale` is what this node has applied, which may be old, without asking the others',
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
    prefix: Type.Optional(formatted('lock-name-prefix', { description: 'only locks whose names begin with it' })),
    ...pageFields,
  },
  closed,
)
export const Cursor = orNull(Type.String({ description: 'for the next page; null on the last' }))

/** In the response to a renewal, this count tells the client when another caller has released one of its locks. */
export const RequestCount = count('number of locks that it holds or waits for')
export const NoContent = Type.Null()
