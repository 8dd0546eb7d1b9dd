// A scheduler's cursor comes from a client, so the node must survive any text in its place.
import t from 'tap'
import assert from 'node:assert/strict'
import { clockMaxMs, decodeCursor, encodeCursor } from '../../../src/scheduling/jobs/cursor.ts'
import { runNameOf } from '../../../src/scheduling/jobs/timetable.ts'
import { answer } from '../../../src/service/workers/next-run.ts'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'

const subject = { job: 'report', cron: '0 * * * *', timeZone: 'UTC' }
const times = fc.integer({ min: 0, max: clockMaxMs })
const runs = fc.oneof(times.map(runNameOf), fc.constantFrom('2027-02-31T23:59:60Z', '2027-01-31T10:15:32+00:00'))
const cursors = fc.record(
  {
    startedAt: times,
    checkedUntil: times,
    hasInherited: fc.boolean(),
    open: fc.array(runs, { maxLength: 32 }),
    givenUp: fc.array(fc.integer({ min: 1 }), { maxLength: 32 }),
    requested: fc.option(runs),
    disagreement: fc.option(fc.record({ since: times, seenAt: times }, { noNullPrototype: true })),
  },
  { noNullPrototype: true },
)
const texts = cursors.map((cursor) => encodeCursor(cursor, subject))

const withOtherField = fc.tuple(texts, fc.nat(10), fc.jsonValue()).map(([text, index, value]) => {
  const fields = JSON.parse(Buffer.from(text, 'base64url').toString())
  fields[index] = value
  return Buffer.from(JSON.stringify(fields)).toString('base64url')
})
const withOtherText = fc
  .tuple(texts, fc.nat(200), fc.nat(3), fc.string({ maxLength: 3 }))
  .map(([text, at, cut, added]) => text.slice(0, at) + added + text.slice(at + cut))

t.test('a cursor is decoded as it was encoded, and fits into a request', async (t) => {
  await fc.assert(
    fc.property(cursors, (cursor) => {
      const text = encodeCursor(cursor, subject)
      assert.deepEqual(decodeCursor(text, subject), cursor)
      assert.ok(text.length <= 4096)
    }),
  )
  t.pass()
})

t.test('any text as the cursor gets a 400, or a decision whose cursor is valid', async (t) => {
  const seen = new Set<string>()
  const any = fc.oneof(texts, withOtherField, withOtherText, fc.string({ unit: 'binary' }), fc.base64String())
  const property = fc.property(any, times, (cursor, now) => {
    const result = answer({ ...subject, cursor, now, history: { runs: [], schedule: null, isPartial: false } })
    seen.add('problem' in result ? 'rejected' : 'accepted')
    if ('problem' in result) return assert.equal(result.problem.field, 'cursor')
    const { response } = result
    assert.equal(typeof decodeCursor(response.cursor, subject), 'object')
    assert.ok([response.waitMs, response.askInMs].every((ms) => Number.isInteger(ms) && ms >= 0))
    assert.ok(response.missed.every((missed) => missed.runs.length <= 10))
  })
  await fc.assert(property, { numRuns: runCount(250) })
  t.same([...seen].sort(), ['accepted', 'rejected'])
})
