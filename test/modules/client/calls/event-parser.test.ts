import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { EventParser } from '../../../../src/client/calls/event-parser.ts'
import { encodePage } from '../../../../src/http/events.ts'
import { eventsOf } from '../../lockfsm/mirror.ts'
import { Table } from '../../lockfsm/table.ts'
import { fc } from '../../../support/fast-check.ts'

function streamOf(owners: readonly string[]): Buffer {
  const table = new Table()
  table.entry(
    null,
    owners.map((owner) => table.numbered(table.acquireCommand({ owner, waitMs: 1000 }))),
  )
  const page = eventsOf(table.state).map((event, place) => ({ event, cursor: { index: 1, number: place + 1 } }))
  return encodePage(page, 'eventStream', 'c')
}

const anyOwners = fc.array(fc.oneof(fc.string({ unit: 'binary' }), fc.constant('\n\nid: c.9.9\ndata: {}\n\n')), {
  minLength: 1,
})

t.test('wherever a stream is cut, the cursor is that of its last whole event, and the rest can follow', async (t) => {
  const property = fc.property(anyOwners, fc.nat(), (owners, place) => {
    const bytes = streamOf(owners)
    const parser = new EventParser('c.1.0')
    const first = parser.take(bytes.subarray(0, place % bytes.length))
    deepStrictEqual(parser.cursor, `c.1.${first.length}`)
    const all = [...first, ...parser.take(bytes.subarray(place % bytes.length))]
    deepStrictEqual(
      all.map((event) => ('holder' in event ? event.holder.owner : 'waiter' in event && event.waiter.owner)),
      owners,
    )
  })
  await t.resolves(fc.assert(property, { numRuns: 200 }))
})

t.test('corrupt input never makes the parser throw', async (t) => {
  const bytes = streamOf(['a', 'b'])
  const junk = fc.oneof(
    fc.uint8Array(),
    fc.json().map((text) => Buffer.from(`\ndata: ${text}\n\n`)),
  )
  const property = fc.property(fc.nat(bytes.length), junk, (place, inserted) => {
    new EventParser(null).take(Buffer.concat([bytes.subarray(0, place), inserted, bytes.subarray(place)]))
  })
  await t.resolves(fc.assert(property, { numRuns: 1000 }))
})

t.test('an unknown event type is skipped, but a malformed or oversized event breaks the stream', async (t) => {
  for (const bad of ['{"type":"granted"}\n\n', 'null\n\n', '<html>\n\n', 'x'.repeat(2 ** 21)]) {
    const parser = new EventParser(null)
    t.same(parser.take(Buffer.from(': remark\r\nid: c.1.1\r\ndata: {"type":"novel"}\r\n\r\n')), [])
    t.same(parser.take(Buffer.from(`id: c.1.2\ndata: ${bad}`)), [])
    t.match(parser, { cursor: 'c.1.1', isBroken: true })
  }
})
