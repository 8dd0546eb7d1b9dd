// Tests the history checker with scripted histories: correct ones pass, and every kind of violation is detected.
import t from 'tap'
import type { ClientRecord, TimedRecord } from './clients/records.ts'
import { checkHistory } from './check-history.ts'

type Step = readonly [at: number, record: ClientRecord]

const records = (...steps: readonly Step[]): readonly TimedRecord[] =>
  steps.map(([at, record]) => ({ ...record, at, client: 'somebody' }))
const asks = (call: string): ClientRecord => ({ kind: 'asks', call, lock: 'x' })
const granted = (call: string, token: number, until: number): ClientRecord => ({ kind: 'granted', call, token, until })
const releases = (token: number): ClientRecord => ({ kind: 'releases', lock: 'x', token })
const released = (token: number): ClientRecord => ({ kind: 'released', token })
const over = (token: number, endedBy: string | null): ClientRecord => ({
  kind: 'over',
  token,
  endedBy,
  why: String(endedBy),
})

const first: readonly Step[] = [
  [0, asks('a')],
  [1, granted('a', 1, 4000)],
]

t.test('a lock that is passed on by a release or by expiry is no violation', (t) => {
  t.same(
    checkHistory(records(...first, [10, releases(1)], [12, released(1)], [11, asks('b')], [13, granted('b', 2, 4000)])),
    [],
  )
  t.same(
    checkHistory(records(...first, [10, asks('b')], [4100, granted('b', 2, 8000)], [4200, over(1, 'expired')])),
    [],
  )
  t.end()
})

t.test('it is a violation if a lock is granted while another client relies on it', (t) => {
  const second: readonly Step[] = [
    [10, asks('b')],
    [2000, granted('b', 2, 6000)],
  ]
  t.match(checkHistory(records(...first, ...second)), [/^S1: x was granted to b/, /^S6/])
  // No violation: the first holder had already sent its release, which may have taken effect at any time since.
  t.same(checkHistory(records(...first, ...second, [1900, releases(1)])), [])
  t.end()
})

t.test('it is a violation if a lock is granted before the signal of its last holder has fired', (t) => {
  const next: readonly Step[] = [
    [10, asks('b')],
    [4100, granted('b', 2, 9000)],
  ]
  t.same(checkHistory(records(...first, ...next, [5000, { kind: 'counts', token: 1, until: 4000 }])), [])
  t.match(checkHistory(records(...first, ...next, [5000, { kind: 'counts', token: 1, until: 4500 }])), [/^S1/, /^S6/])
  t.end()
})

t.test('it is a violation if a grant ends too early, unless its client has released it', (t) => {
  t.match(checkHistory(records(...first, [100, over(1, 'expired')])), [/^S3, S5: .* expired/])
  t.same(checkHistory(records(...first, [5000, over(1, 'expired')])), [])
  const repeated: readonly Step[] = [
    [10, releases(1)],
    [900, releases(1)],
    [901, over(1, 'released')],
  ]
  t.same(checkHistory(records(...first, ...repeated)), [])
  t.end()
})

t.test('reads must be linearizable with all other calls', (t) => {
  const reads = (holder: number | null): readonly Step[] => [
    [20, { kind: 'reads', call: 'r', lock: 'x' }],
    [30, { kind: 'read', call: 'r', holder }],
  ]
  t.same(checkHistory(records(...first, ...reads(1))), [])
  t.match(checkHistory(records(...first, ...reads(null))), [/^S6: no order explains the history of x/])
  const checks = (token: number, valid: boolean): readonly Step[] => [
    [20, { kind: 'reads', call: 'r', lock: 'x' }],
    [30, { kind: 'checked', call: 'r', token, valid }],
  ]
  t.same(checkHistory(records(...first, ...checks(1, true))), [])
  t.match(checkHistory(records(...first, ...checks(1, false))), [/^S6/])
  t.match(checkHistory(records(...first, [10, releases(1)], [12, released(1)], ...checks(1, true))), [/^S6/])
  t.end()
})

t.test('a rejection requires a holder, which may be a request that never got a response', (t) => {
  const refused: readonly Step[] = [
    [10, asks('b')],
    [20, { kind: 'refused', call: 'b' }],
  ]
  t.match(checkHistory(records(...refused)), [/^S6/])
  t.same(checkHistory(records(...first, ...refused)), [])
  t.same(checkHistory(records([0, asks('a')], ...refused)), [])
  t.end()
})

const cancels: Step = [10, { kind: 'cancels', call: 'a', lock: 'x' }]
const canceled: Step = [20, { kind: 'canceled', call: 'a' }]

t.test('a request without a response cannot hold the lock after its cancellation was acknowledged', async (t) => {
  const read: readonly Step[] = [
    [30, { kind: 'reads', call: 'r', lock: 'x' }],
    [40, { kind: 'read', call: 'r', holder: 1 }],
  ]
  const rejection: readonly Step[] = [
    [30, asks('b')],
    [40, { kind: 'refused', call: 'b' }],
  ]
  for (const evidence of [read, rejection]) {
    const unacknowledged = records([0, asks('a')], cancels, ...evidence)
    const acknowledged = records([0, asks('a')], cancels, canceled, ...evidence)
    const withAnotherRequest = records([0, asks('a')], [0, asks('c')], cancels, canceled, ...evidence)
    t.same(checkHistory(unacknowledged), [])
    t.match(checkHistory(acknowledged), [/^S6/])
    t.same(checkHistory(withAnotherRequest), [])
  }
})

t.test('a grant may arrive after its cancellation, but not for an attempt that was sent after it', async (t) => {
  const lateGrant: Step = [40, granted('a', 1, 0)]
  const delayedResponse = records([0, asks('a')], cancels, canceled, lateGrant)
  const lateDuplicate = records([0, asks('a')], cancels, canceled, [30, asks('a')], lateGrant)
  const rejectedDuplicate = records([0, asks('a')], cancels, canceled, lateGrant, [50, asks('a')])
  t.same(checkHistory(delayedResponse), [])
  t.same(checkHistory(rejectedDuplicate), [])
  t.match(checkHistory(lateDuplicate), [/^S6/])
})

t.test('an unexpected response is always a violation', (t) => {
  t.same(checkHistory(records([5, { kind: 'strange', what: 'an answer with status 500' }])), [
    'an answer with status 500',
  ])
  t.end()
})

t.test('two Redis clients that rely on one key at once are a violation', (t) => {
  const held = (key: string, since: number, until: number): Step => [until, { kind: 'heldKey', key, since, until }]
  t.same(checkHistory(records(held('x', 0, 10), held('y', 5, 15), held('x', 10, 20))), [])
  t.match(checkHistory(records(held('x', 0, 30), held('x', 10, 20))), [/^S1: two Redis clients held x/])
  t.end()
})
