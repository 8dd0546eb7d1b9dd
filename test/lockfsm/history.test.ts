// Replicas must apply an entry alike, whatever program they run. history-0.1.0.txt has entries of random commands, and
// after each world of them the digest of the records that 0.1.0 had then. A change of a rule, a limit, a number or an
// encoding changes a digest: it needs a new cluster version (src/lockfsm/state/version.ts).
import t from 'tap'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { decodePayload } from '../../src/codec/command.ts'
import { encodeRecord, hashRecord } from '../../src/codec/record.ts'
import { asClusterTime } from '../../src/ids.ts'
import { apply } from '../../src/lockfsm/apply.ts'
import { toRecords } from '../../src/lockfsm/state/records.ts'
import { createState, defaultLimits } from '../../src/lockfsm/state/state.ts'
import type { LockState } from '../../src/lockfsm/state/state.ts'
import { root } from '../docs/pages.ts'

const lines = readFileSync(`${root}test/lockfsm/history-0.1.0.txt`, 'utf8').trim().split('\n')

function applyLine(state: LockState, line: string): void {
  const [passedMs = '', payload = ''] = line.split(' ')
  const commands = payload === '-' ? [] : decodePayload(Buffer.from(payload, 'base64'))
  apply(state, { time: asClusterTime(state.time + Number(passedMs)), commands })
}

t.test('H39 at version 1 the table does with every entry what 0.1.0 did', async (t) => {
  const state = createState(defaultLimits)
  const [expected, digests]: [number[], number[]] = [[], []]
  for (const line of lines) {
    const [first = '', second = ''] = line.split(' ')
    if (first === 'digest') {
      expected.push(Number(second))
      digests.push([...toRecords(state)].reduce((sum, each) => (sum + hashRecord(encodeRecord(each))) % 2 ** 48, 0))
    } else applyLine(state, line)
  }
  t.ok(expected.length > 10)
  t.same(digests, expected)
})

t.test('H62 the entries of that history have the same events in every release', async (t) => {
  const state = createState(defaultLimits)
  const hash = createHash('sha1')
  for (const line of lines.filter((each) => !each.startsWith('digest'))) {
    applyLine(state, line)
    hash.update(JSON.stringify(state.events.map(({ type, lock, sequence }) => [type, lock, sequence])))
  }
  t.equal(hash.digest('hex'), '3ea1f43e0c94fd4b38bba08a22e5f1d4cfda8256')
})
