// Validates the input of a call against the schemas of its operation.
import { Ajv } from 'ajv'
import type { ErrorObject, ValidateFunction } from 'ajv'
import type { TSchema } from 'typebox'
import { NoQuery } from '../../api/fields.ts'
import { formatRule, formats } from '../../api/formats.ts'
import { assert } from '../../base/assert.ts'
import { InvalidRequest, shorten } from './rejections.ts'
import type { Input } from './responder.ts'

export interface InputSchemas {
  readonly params?: TSchema | undefined
  readonly query?: TSchema | undefined
  readonly body?: TSchema | undefined
}

interface ObjectSchema {
  readonly properties?: object
  readonly required?: readonly string[]
}

/** The name of a part of the input in error messages. */
type Part = 'params' | 'querystring' | 'body'

// Ajv validates input as it was sent: it converts, removes and fills in no value.
const ajv = new Ajv({
  // The schemas are constants built with typed functions. Checking them would compile the meta-schema, which delays the
  // first request by about 40 ms.
  meta: false,
  validateSchema: false,
  formats: Object.fromEntries(Object.entries(formats).map(([name, { isMet }]) => [name, isMet])),
})

/** A schema is compiled on first use. Compiling all of them would take longer than the rest of building a server. */
const validators = new WeakMap<TSchema, ValidateFunction>()

/** Returns the body, which may be omitted if all its fields are optional. Throws InvalidRequest. */
export function validate({ params, query = NoQuery, body }: InputSchemas, input: Input): unknown {
  const given = body === undefined || 'required' in body ? input.body : (input.body ?? {})
  if (body === undefined) {
    const [field] = Object.keys(given ?? {})
    if (field !== undefined) throw new InvalidRequest(field, 'is unknown: this call takes no body')
  }
  if (params !== undefined) validatePart(params, input.params, 'params')
  if (body !== undefined) validatePart(body, given, 'body')
  validatePart(query, input.query, 'querystring')
  return given
}

function validatePart(schema: TSchema, value: unknown, part: Part): void {
  const validator = validators.getOrInsertComputed(schema, () => ajv.compile(schema))
  if (validator(value) || (part === 'body' && removeNulls(value, schema) && validator(value))) return
  const [violation] = validator.errors ?? []
  assert(violation !== undefined, 'a validator that fails reports an error')
  const path = violation.instancePath.slice(1).replaceAll('/', '.')
  const name: unknown = violation.params['additionalProperty'] ?? violation.params['missingProperty']
  const field = [path, name].filter((text) => typeof text === 'string' && text !== '').join('.')
  const { required }: ObjectSchema = schema
  if (field === '' && violation.keyword === 'type' && required !== undefined)
    throw new InvalidRequest(part, `must be a JSON object with ${required.join(', ')}`)
  const hint = violation.keyword === 'additionalProperties' && path === '' ? suggestField(field, schema) : ''
  throw new InvalidRequest(shorten(field || part), `${describeRule(violation, part)}${hint}`)
}

/**
 * Removes the optional fields that are null, which is how Java and Go serialize an unset field. Returns whether there
 * were any. A null token stays invalid: it may come from a failed lookup, and a break without a token ends all grants.
 */
function removeNulls(body: unknown, { properties = {}, required = [] }: ObjectSchema): boolean {
  if (typeof body !== 'object' || body === null) return false
  const unset = Object.keys(properties).filter(
    (name) => Reflect.get(body, name) === null && !required.includes(name) && name !== 'token',
  )
  for (const name of unset) Reflect.deleteProperty(body, name)
  return unset.length > 0
}

/** Names the field that differs from the unknown one only in spelling or unit, or else all fields. */
function suggestField(unknown: string, { properties = {} }: ObjectSchema): string {
  const stemOf = (name: string): string => name.toLowerCase().replaceAll(/[_-]|(ms|millis|sec|second)?s?$/g, '')
  const names = Object.keys(properties)
  const stem = stemOf(unknown)
  const meant = names.find((name) => stemOf(name) === stem)
  if (meant !== undefined) return `; use ${meant}${meant.endsWith('Ms') ? ', in milliseconds' : ''}`
  return names.length === 0 || shorten(unknown) !== unknown ? '' : `; this call accepts ${names.join(', ')}`
}

/** Replaces those of Ajv's messages that would not help a user. */
function describeRule({ keyword, params, message = 'is not valid' }: ErrorObject, part: Part): string {
  if (keyword === 'additionalProperties')
    return part === 'querystring' ? 'is an unknown query parameter' : 'is an unknown field'
  if (keyword === 'required')
    return params['missingProperty'] === 'token'
      ? 'is missing; send the token of the grant, as in {"token": 42}'
      : 'is missing'
  if (keyword === 'format') return formatRule(params['format'])
  const allowed: unknown = params['allowedValues']
  return keyword === 'enum' && Array.isArray(allowed) ? `must be one of ${allowed.join(', ')}` : message
}
