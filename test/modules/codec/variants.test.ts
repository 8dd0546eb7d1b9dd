// Checks that the encoding stays compatible with earlier releases. For every value in variants.ts, variants.txt has the
// bytes produced by the first release that supported it.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { decodeCommand, encodeCommand } from '../../../src/codec/command.ts'
import { decodeFrame, encodeFrame } from '../../../src/codec/frame.ts'
import { decodeRecord, encodeRecord } from '../../../src/codec/record.ts'
import { asNodeId, asProcessEpoch } from '../../../src/base/ids.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { LinkFrame } from '../../../src/codec/frame.ts'
import { cancellations, grantEndReasons } from '../../../src/base/enums.ts'
import { root } from '../../support/checkout.ts'
import { commands, frames, records } from './variants.ts'

const commandId = { node: asNodeId('n1'), epoch: asProcessEpoch(1), number: 1 }
const golden = new Map(
  readFileSync(`${root}test/modules/codec/variants.txt`, 'utf8')
    .trim()
    .split('\n')
    .map((line) => [line.slice(0, line.lastIndexOf(' ')), line.slice(line.lastIndexOf(' ') + 1)]),
)

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const bytesOf = (name: string): Buffer => Buffer.from(golden.get(name) ?? '', 'hex')

function* named<Of>(variants: object): Generator<readonly [string, Of]> {
  for (const [kind, list] of Object.entries<readonly object[]>({ ...variants }))
    for (const [place, fields] of list.entries()) yield [`${kind} ${place}`, { kind, ...fields } as Of]
}

t.test('commands encode as in their first release, with any optional fields', async (t) => {
  for (const [name, command] of named<Command>(commands)) {
    t.equal(hex(encodeCommand({ commandId, command })), golden.get(`command ${name}`), name)
    t.same(decodeCommand(bytesOf(`command ${name}`)), { commandId, command }, name)
  }
})

t.test('frames encode as in their first release, with any optional fields, reasons and replies', async (t) => {
  for (const [name, frame] of named<LinkFrame>(frames)) {
    t.equal(hex(encodeFrame(frame)), golden.get(`frame ${name}`), name)
    t.same(decodeFrame(bytesOf(`frame ${name}`)), frame, name)
  }
})

t.test('records encode as in their first release, for every end reason of a request or grant', async (t) => {
  for (const [name, record] of Object.entries(records)) {
    const { key, value } = encodeRecord(record)
    t.equal(hex(value), golden.get(`record ${name}`), name)
    t.same(decodeRecord({ key, value: bytesOf(`record ${name}`) }), record, name)
  }
  const missing = Object.keys({ ...grantEndReasons, ...cancellations }).filter((word) => !(word in records))
  t.same(missing, [], 'every way to end has a record')
})
