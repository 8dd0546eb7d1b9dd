import t from 'tap'
import { Type as TypeBox } from 'typebox'
import { Type } from '../../../src/api/schema.ts'

/** Builds every kind of schema that the API uses, with our builder or that of typebox. */
function schemasOf(type: typeof Type | typeof TypeBox): unknown {
  const text = type.String({ pattern: '^a', description: 'a text' })
  const count = type.Optional(type.Integer({ minimum: 0 }))
  const facts = { text, count, more: type.Optional(type.String({ ...text, maxLength: 3 })) }
  return [
    type.Object(facts),
    type.Object(facts, { additionalProperties: false }),
    type.Object({ count }),
    type.Array(type.Object({ ...facts, flag: type.Boolean() }), { maxItems: 3 }),
    type.Array(type.Null()),
    type.Object({ either: type.Optional(type.Unsafe<string | null>({ type: ['string', 'null'] })) }),
  ]
}

t.test('our schema functions build the same schemas as those of typebox', async (t) => {
  t.equal(JSON.stringify(schemasOf(Type), null, 1), JSON.stringify(schemasOf(TypeBox), null, 1))
})
