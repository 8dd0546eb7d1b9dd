// Fields that several schemas of the API share, and the functions that make such fields.
import { Type } from './schema.ts'
import type { Static, TSchema } from 'typebox'
import { formatRule } from './formats.ts'
import type { FormatName } from './formats.ts'
import { limits } from '../api/limits.ts'
import { holderModes, modes, waysToEnd } from '../base/enums.ts'

/** For texts and objects that may be null. We avoid a union, because it would be validated again for every answer written. */
export function orNull<Schema extends TSchema & { type: string }>(schema: Schema) {
  return Type.Unsafe<Static<Schema> | null>({ ...schema, type: [schema.type, 'null'] })
}

export function oneOf<const Texts extends readonly string[]>(
  texts: Texts,
  options: Readonly<Record<string, unknown>> = {},
) {
  return Type.Unsafe<Texts[number]>({ type: 'string', enum: texts, ...options })
}

export const count = (description: string) => Type.Integer({ minimum: 0, description })
const idPattern = '^[A-Za-z0-9._:-]{1,128}$'

/** A text that follows a rule of formats.ts. */
export function formatted(format: FormatName, options: Readonly<Record<string, unknown>> = {}) {
  return Type.String({ format, ...options })
}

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
export const EndedBy = oneOf(waysToEnd)

/** A field that the header `Holdfast-Api` can mask has a second one beside it, with the real value. */
const unmasked = (field: string) => ({
  description: `the real value of \`${field}\`, whatever the header \`Holdfast-Api\` says; absent in events, which are never masked`,
})
export const ActualMode = Type.Optional(oneOf(modes, unmasked('mode')))
export const ActualHolderMode = Type.Optional(oneOf(holderModes, unmasked('mode')))
export const ActualEndedBy = Type.Optional(oneOf(waysToEnd, unmasked('endedBy')))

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
export const ShownMetadata = Type.Unsafe<Readonly<Record<string, unknown>> | null>({
  type: ['object', 'null'],
  additionalProperties: true,
})
export const AppliedIndex = Type.Optional(
  count('with `consistency=stale`: the last log entry that this node had applied'),
)

export const closed = { additionalProperties: false }
