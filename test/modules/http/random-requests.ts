// Generates random requests for every route from the schemas of its operation, so that a new operation or field is fuzzed
// without a change here. Most values are valid, and a few at each level are not.
import { fc } from '../../support/fast-check.ts'
import type { Route } from '../../../src/http/routes.ts'
import type { Asked } from '../../support/http/calling.ts'

/** The JSON Schema keywords that the API's inputs use. */
interface Schema {
  readonly type?: string | readonly string[]
  readonly enum?: readonly unknown[]
  readonly minimum?: number
  readonly maximum?: number
  readonly format?: string
  readonly pattern?: string
  readonly maxLength?: number
  readonly items?: Schema
  readonly minItems?: number
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
}

/** Values by field name. They let requests meet each other and what exists, which values from a schema seldom would. */
export type FieldValues = Readonly<Record<string, fc.Arbitrary<unknown>>>

/** Returns `rare` in one of `odds` cases. */
export function mostly<A, B>(usual: fc.Arbitrary<A>, rare: fc.Arbitrary<B>, odds: number): fc.Arbitrary<A | B> {
  return fc.oneof({ weight: odds - 1, arbitrary: usual }, { weight: 1, arbitrary: rare })
}

const oddNumbers = [0, -1, 0.5, 2 ** 53, -(2 ** 53), 1e308]
const oddTexts = ['', '0', 'NaN', '.', '..', '%', ' ', '\u0000', '?x', '#', '\ud800', 'x'.repeat(600)]
const oddValue = mostly(
  fc.constantFrom<unknown>(...oddNumbers, ...oddTexts, null, true, [], {}),
  fc.string({ unit: 'binary', maxLength: 20 }),
  4,
)
const oddBody = fc.oneof(
  fc.json(),
  fc.string({ maxLength: 50 }),
  fc.uint8Array({ maxLength: 50 }),
  fc.constant(undefined),
  fc.dictionary(fc.string(), fc.anything()),
)
const oddQuery = fc.oneof(
  fc.constantFrom('consistency=stale', 'limit=x', '=', '&&', '__proto__=1'),
  fc.webQueryParameters(),
)

/** The body always has the `forced` fields, although they are optional. */
export function requestsFor(route: Route, known: FieldValues, forced: readonly string[] = []): fc.Arbitrary<Asked> {
  const { method, path, operation } = route
  const partOf = (schema: Schema = {}) => objectOf(schema, known)
  const query = partOf(operation.query).map((fields) =>
    Object.entries(fields)
      .map(([name, value]) => `${name}=${encode(value)}`)
      .join('&'),
  )
  const body = operation.body === undefined ? fc.constant(undefined) : objectOf(operation.body, known, forced)
  return fc
    .tuple(partOf(operation.params), mostly(query, oddQuery, 12), method === 'GET' ? body : mostly(body, oddBody, 12))
    .map(([params, query, body]) => {
      const url = path.replace(/:(\w+)/g, (_, name: string) => encode(params[name]))
      return { method, url: query === '' ? url : `${url}?${query}`, body }
    })
}

/** Many optional fields exclude each other, so an object has two of them on average. */
function objectOf(
  { properties = {}, required = [] }: Schema,
  known: FieldValues,
  forced: readonly string[] = [],
): fc.Arbitrary<Record<string, unknown>> {
  const odds = Math.max(2, Math.round((Object.keys(properties).length - required.length) / 2))
  const fields = Object.entries(properties).map(([name, schema]) => {
    const value = mostly(valueOf(name, schema, known), oddValue, 30)
    return [
      name,
      required.includes(name) || forced.includes(name) ? value : mostly(fc.constant(undefined), value, odds),
    ] as const
  })
  return fc
    .record(Object.fromEntries(fields))
    .map((values) => Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)))
}

function valueOf(name: string, schema: Schema, known: FieldValues): fc.Arbitrary<unknown> {
  const { type, items = {}, minItems = 0, minimum = 0, maximum = 2 ** 31, pattern, maxLength = 40 } = schema
  if (typeof type === 'object') return fc.oneof(...type.map((one) => valueOf(name, { ...schema, type: one }, known)))
  if (type === 'null') return fc.constant(null)
  if (type === 'array')
    return fc.array(valueOf(name.replace(/s$/, ''), items, known), { minLength: minItems, maxLength: minItems + 3 })
  if (schema.properties !== undefined) return objectOf(schema, known)
  if (schema.enum !== undefined) return fc.constantFrom(...schema.enum)
  if (known[name] !== undefined) return known[name]
  if (type === 'integer') return mostly(fc.integer({ min: minimum, max: minimum + 3 }), fc.constant(maximum), 4)
  if (type === 'boolean') return fc.boolean()
  if (type === 'object') return fc.dictionary(fc.string(), fc.jsonValue())
  if (type !== 'string') throw new Error(`cannot generate ${name}: ${JSON.stringify(schema)}`)
  if (schema.format === 'timestamp') return fc.date({ noInvalidDate: true }).map((date) => date.toISOString())
  if (pattern !== undefined) return fc.stringMatching(new RegExp(pattern))
  return mostly(fc.constantFrom('a', '1', '20'), fc.string({ maxLength: maxLength + 4, size: 'max' }), 4)
}

/** Half a surrogate pair has no encoding in UTF-8. These are the invalid bytes that some clients send for it. */
export function encode(value: unknown): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return /\p{Cs}/u.test(text) ? '%ED%A0%80' : encodeURIComponent(text)
}
