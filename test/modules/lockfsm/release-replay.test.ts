// Replicas must apply an entry identically, whichever release they run. Each history file contains entries of random
// commands, interleaved with the state digests that a past release computed. A change to a rule, limit, constant or
// encoding changes a digest, and therefore needs a new cluster version (src/lockfsm/state/version.ts).
import t from 'tap'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { decodePayload } from '../../../src/codec/command.ts'
import { encodeRecord, hashRecord } from '../../../src/codec/record.ts'
import { asClusterTime, asClusterVersion, asTerm } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { root } from '../../support/checkout.ts'

/** `events` is a hash of the events of all entries. */
const histories = [
  { release: '0.1.0', version: 1, events: '3ea1f43e0c94fd4b38bba08a22e5f1d4cfda8256' },
  { release: '0.2.0', version: 4, events: '9038c919dff2ff86a7d6b92a9645760bca2a3392' },
  { release: '0.3.0', version: 5, events: 'fdd13b96c3c20354cf2ee6f20e136bb4544330a1' },
  { release: '0.4.0', version: 6, events: '9769fe2ae8f99dd004b783354efd42bc37bb86d8' },
  { release: '0.5.0', version: 7, events: '25ad124e29ae721cc6707fda85ba6ff475bc5ead' },
  { release: '0.8.0', version: 9, events: '71b6ffe83f0185dda0cbaeea301b5f3a642aaf74' },
  { release: '1.1.0', version: 10, events: '71fb77561835318bceda6bacf0ce9fa79acc5190' },
  { release: '2.0.0', version: 11, events: 'c7a142ad396bdfed8a086f6873483c0a84898616' },
]

/** A line is `MILLISECONDS PAYLOAD` for an entry, `digest NUMBER`, or `reset` to continue with an empty table. */
function replay(release: string, version: number) {
  const emptyState = () => Object.assign(createState(defaultLimits), { version: asClusterVersion(version) })
  const expected: number[] = []
  const digests: number[] = []
  const events = createHash('sha1')
  let state = emptyState()
  for (const line of readFileSync(`${root}test/modules/lockfsm/history-${release}.txt`, 'utf8').trim().split('\n')) {
    const [first = '', second = ''] = line.split(' ')
    if (first === 'reset') state = emptyState()
    else if (first === 'digest') {
      expected.push(Number(second))
      digests.push([...toRecords(state)].reduce((sum, each) => (sum + hashRecord(encodeRecord(each))) % 2 ** 48, 0))
    } else {
      const commands = second === '-' ? [] : decodePayload(Buffer.from(second, 'base64'))
      apply(state, { time: asClusterTime(state.time + Number(first)), term: asTerm(1), commands })
      events.update(JSON.stringify(state.events.map(({ type, lock, sequence }) => [type, lock, sequence])))
    }
  }
  return { expected, digests, events: events.digest('hex') }
}

t.test('H39 at the cluster version of a release, the table applies every entry as that release did', async (t) => {
  for (const { release, version } of histories) {
    const { expected, digests } = replay(release, version)
    t.ok(expected.length > 10)
    t.same(digests, expected, release)
  }
})

t.test('H62 the entries of that history have the same events in every release', async (t) => {
  for (const { release, version, events } of histories) t.equal(replay(release, version).events, events, release)
})
