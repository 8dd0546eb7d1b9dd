// Every check of every property fails for a forged history, and passes for a similar one that is correct. Times are in
// milliseconds.
import t from 'tap'
import {
  asIndex,
  asLockName,
  asNodeId,
  asRequestId,
  asSequence,
  asSessionId,
  asToken,
} from '../../../../src/base/ids.ts'
import type { FinalResult } from '../../../../src/node/commands/submission.ts'
import {
  deduplicationMs,
  electionBoundMs,
  expiryBoundMs,
  judge,
  readBoundMs,
  recoveryBoundMs,
  snapshotRetryMs,
} from './checker.ts'
import type { Judgment } from './checker.ts'
import { holdsOf } from './history.ts'
import type { Call, History, Partition, Probe, Read, Removal, Request, ViewComparison } from './history.ts'
import { shortPollMs, waitMaxMs } from './schedule.ts'

type When = readonly [sentAt: number, repliedAt: number]

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const times = { waitMs: waitMaxMs, pollMs: shortPollMs }
const session = asSessionId('s-1')

function call(client: string, request: Request, [sentAt, repliedAt]: When, result: FinalResult | null): Call {
  const reply = result === null ? null : ({ kind: 'outcome', index: asIndex(1), result } as const)
  return { ...request, client, node: n1, tracked: { reply, sentAt, repliedAt }, isAbandoned: false }
}

interface GrantOptions {
  lock?: string
  requestId?: string
  sequence?: number
  session?: typeof session | null
}

function granted(client: string, token: number, when: When, validForMs: number, options: GrantOptions = {}): Call {
  const { lock = 'a', requestId = `${client}-${token}`, sequence = token, session = null } = options
  return call(client, { kind: 'acquire', lock, requestId, session, ...times }, when, {
    kind: 'granted',
    lock: asLockName(lock),
    token: asToken(token),
    session,
    requestId: asRequestId(requestId),
    mode: 'exclusive',
    sequence: asSequence(sequence),
    ttlMs: validForMs,
    validForMs,
  })
}

function stillWaiting(client: string, sequence: number, when: When, lock = 'a', options: GrantOptions = {}): Call {
  const { session = null } = options
  const requestId = asRequestId(`${client}-waiting`)
  return call(client, { kind: 'acquire', lock, requestId, session, ...times }, when, {
    kind: 'stillWaiting',
    lock: asLockName(lock),
    session,
    requestId,
    sequence: asSequence(sequence),
    position: 1,
    queueLength: 1,
  })
}

function unanswered(client: string, sentAt: number, requestId: string): Call {
  return call(client, { kind: 'acquire', lock: 'a', requestId, session: null, ...times }, [sentAt, Infinity], null)
}

function released(client: string, token: number, when: When): Call {
  const grant = { lock: asLockName('a'), token: asToken(token) }
  return call(client, { kind: 'release', ...grant }, when, { kind: 'released', ...grant })
}

function stale(client: string, token: number, when: When, endedBy: 'released' | 'unclaimed'): Call {
  const result = { kind: 'rejected', code: 'token_stale', token: asToken(token), endedBy } as const
  return call(client, { kind: 'release', lock: 'a', token: asToken(token) }, when, result)
}

function opened(when: When, id = session): Call {
  const result = { kind: 'sessionOpened', session: id, ttlMs: 100, validForMs: 100, repeated: false } as const
  return call('x', { kind: 'openSession', requestId: 'x-opening' }, when, result)
}

function renewed(client: string, when: When, validForMs: number | 'session_ended'): Call {
  const renewal =
    validForMs === 'session_ended'
      ? ({ session, rejection: validForMs } as const)
      : { session, ttlMs: validForMs, validForMs, requests: 1 }
  return call(client, { kind: 'renewSession', session }, when, { kind: 'sessionsRenewed', renewals: [renewal] })
}

function closed(client: string, when: When): Call {
  return call(client, { kind: 'closeSession', session }, when, { kind: 'done' })
}

function shown(token: number | null, [sentAt, repliedAt]: When, options: GrantOptions = {}): Read {
  const { lock = 'a', session = null } = options
  const holder = token === null ? { token, sequence: null } : { token: asToken(token), sequence: asSequence(token) }
  return { lock, node: n1, tracked: { ...holder, session, isReserved: false, sentAt, repliedAt } }
}

function judgmentsOf(events: readonly (Call | Read)[], rest: Partial<History> = {}): readonly Judgment[] {
  const calls = events.filter((event) => 'kind' in event)
  const reads = events.filter((event): event is Read => !('kind' in event))
  return judge({
    calls,
    reads,
    partitions: [],
    probes: [],
    removals: [],
    comparisons: [],
    silences: [],
    hasStalledSnapshot: false,
    healedAt: Infinity,
    now: 1000,
    ...rest,
  })
}

/** The names of the properties that a history violates. */
function violated(events: readonly (Call | Read)[], rest: Partial<History> = {}): string[] {
  return judgmentsOf(events, rest).flatMap(({ property, violation }) => (violation === null ? [] : property))
}

/** The names of the properties for which a history has a case. */
function judged(events: readonly (Call | Read)[], rest: Partial<History> = {}): string[] {
  return judgmentsOf(events, rest).flatMap(({ property, cases }) => (cases === 0 ? [] : property))
}

t.test('a property has a case only if the history could have violated it', async (t) => {
  const first = granted('x', 1, [0, 10], 20)
  t.same(judged([]), [])
  t.same(judged([first]), [])
  t.same(judged([first, granted('y', 2, [0, 30], 50, { lock: 'b' })]), ['tokens'])
  t.same(judged([first, granted('y', 2, [0, 30], 50)]), ['exclusion', 'tokens', 'fairness'])
  t.same(judged([first, shown(1, [11, 12])]), ['durability'])
  t.same(judged([first, granted('x', 1, [30, 40], 20)]), ['retries'])

  const end = closed('x', [20, 30])
  t.same(judged([end, shown(null, [30, 40])]), [], 'the session has not requested that lock')
  t.same(judged([stillWaiting('x', 1, [0, 10], 'a', { session }), end, shown(null, [30, 40])]), ['sessions'])

  const partitions: Partition[] = [{ shape: 'leaderInMinority', majority: [n2, n3], from: 100, until: 200 }]
  t.same(judged([unanswered('x', 99, 'x-1')], { partitions }), [])
  t.same(judged([unanswered('x', 100, 'x-1')], { partitions }), ['minority'])

  const probes: Probe[] = [{ client: 'x', node: n1, lock: 'a', startedAt: 0, of: 'majority' }]
  t.same(judged([], { probes }), [], 'the probe still has time')
  t.same(judged([first], { probes }), ['majority'])

  const silences = [{ from: 0, until: 10_000 }]
  const late = shown(null, [10 + expiryBoundMs, 20 + expiryBoundMs])
  t.same(judged([shown(null, [0, 10]), late], { silences }), [], 'no lock was held')
  t.same(judged([shown(3, [0, 10]), late], { silences }), ['expiry'])
})

t.test('S1 two clients that rely on one lock at the same time violate mutual exclusion', async (t) => {
  const first = granted('x', 1, [0, 10], 100)
  t.same(violated([first, granted('y', 2, [0, 90], 100)]), ['exclusion'])
  t.same(violated([first, granted('y', 2, [0, 100], 200)]), [], 'the first lease has ended')
  t.same(violated([first, granted('y', 2, [0, 90], 100, { lock: 'b' })]), [], 'the locks differ')
  t.same(violated([first, released('x', 1, [50, 60]), granted('y', 2, [0, 55], 100)]), [], 'x has sent its release')
  t.same(violated([first, granted('x', 1, [20, 30], 100)]), [], 'a retry gets the same grant')
})

t.test('S1 a renewal of a session extends all its grants, until the client closes it', async (t) => {
  const grants = [granted('x', 1, [0, 10], 100, { session }), granted('x', 2, [0, 10], 100, { session, lock: 'b' })]
  const renewal = renewed('x', [50, 60], 100)
  const rival = granted('y', 3, [0, 120], 200, { lock: 'b' })
  t.same(violated([...grants, renewal, rival]), ['exclusion'])
  t.same(violated([...grants, renewal, closed('x', [110, 130]), rival]), [])
  t.same(violated([granted('x', 2, [0, 10], 100, { lock: 'b' }), renewal, rival]), [], 'the grant has no session')
  t.match(holdsOf([granted('x', 1, [0, 10], 100, { session }), renewed('x', [50, 130], 100)]), [
    { from: 10, until: 100 },
    { from: 130, until: 150 },
  ])
})

t.test('S2 a token that does not increase is a violation', async (t) => {
  const known = granted('x', 5, [0, 10], 20)
  const ofOtherLock = { lock: 'b', sequence: 6 }
  t.same(violated([known, granted('y', 5, [5, 30], 100, ofOtherLock)]), ['tokens'], 'it is issued twice')
  t.same(violated([known, granted('y', 4, [15, 30], 100, ofOtherLock)]), ['tokens'], 'token 5 was known before')
  t.same(violated([known, granted('y', 4, [5, 30], 100, ofOtherLock)]), [], 'the requests were concurrent')
  t.same(violated([known, granted('y', 4, [5, 30], 100)]), ['tokens'], 'y relies on token 4 after token 5')
  t.same(violated([known, granted('y', 4, [5, 30], 20)]), [], 'y learns of token 4 when its lease has ended')
  t.same(violated([known, unanswered('y', 5, 'y-4'), granted('y', 4, [15, 40], 20)]), [], 'it is a retry')
})

t.test('S3 a read must show an acknowledged grant', async (t) => {
  const grant = granted('x', 3, [0, 10], 100)
  for (const token of [null, 4]) t.same(violated([grant, shown(token, [20, 30])]), ['durability'])
  t.same(violated([grant, shown(3, [20, 30])]), [])
  t.same(violated([grant, shown(null, [20, 30], { lock: 'b' })]), [], 'it reads another lock')
  t.same(violated([grant, shown(null, [5, 30])]), [], 'it began before the grant')
  t.same(violated([grant, shown(null, [20, 100])]), [], 'the lease had ended')
})

t.test('S6 a read must not show a token after its release was acknowledged', async (t) => {
  const calls = [granted('x', 3, [0, 10], 100), released('x', 3, [20, 30])]
  t.same(violated([...calls, shown(3, [31, 40])]), ['durability'])
  t.same(violated([...calls, shown(3, [29, 40])]), [])
})

t.test('S5 a grant or session must not end before its deadline', async (t) => {
  const grant = granted('x', 3, [0, 10], 100, { session })
  t.same(violated([grant, stale('x', 3, [20, 30], 'unclaimed')]), ['durability'])
  t.same(violated([grant, stale('x', 3, [20, 30], 'released')]), [], 'it is released twice')
  t.same(violated([grant, stale('x', 3, [20, 101], 'unclaimed')]), [], 'the lease had ended')
  t.same(violated([grant, renewed('x', [20, 30], 'session_ended')]), ['durability'])
  t.same(violated([grant, renewed('x', [20, 30], 'session_ended'), closed('x', [25, 30])]), [], 'it is closed')
})

t.test('a lock or a lease of a session that has ended is a violation', async (t) => {
  for (const end of [closed('x', [20, 30]), renewed('x', [20, 30], 'session_ended')]) {
    t.same(violated([end, shown(3, [30, 40], { session })]), ['sessions'])
    t.same(violated([end, shown(3, [29, 40], { session })]), [], 'the read began before the end')
    t.same(violated([end, shown(3, [30, 40], { session: asSessionId('s-2') })]), [], 'it is another session')
    t.same(violated([end, granted('x', 3, [30, 40], 100, { session })]), ['sessions'])
    t.same(violated([end, renewed('x', [30, 40], 100)]), ['sessions'])
    t.same(violated([end, opened([30, 40])]), ['sessions'], 'a retry of its opening succeeds')
    t.same(violated([end, renewed('x', [29, 40], 100)]), [], 'the renewal was sent before the end')
  }
})

t.test('L2 a waiter must not be overtaken', async (t) => {
  const first = granted('x', 1, [0, 10], 20, { sequence: 8 })
  t.same(violated([first, granted('y', 2, [0, 30], 50, { sequence: 7 })]), ['fairness'], 'it is served later')
  t.same(violated([first, granted('y', 2, [0, 30], 50, { sequence: 9 })]), [])
  t.same(violated([first, granted('y', 2, [0, 30], 50, { sequence: 7, lock: 'b' })]), [], 'the locks differ')
  t.same(violated([first, stillWaiting('y', 7, [10, 30])]), ['fairness'], 'it still waits')
  t.same(violated([first, stillWaiting('y', 7, [9, 30])]), [], 'that poll may have ended before the grant')
  t.same(violated([first, stillWaiting('y', 9, [10, 30])]), [])
})

t.test('L2 a later request must get a greater sequence number', async (t) => {
  const waiter = stillWaiting('y', 7, [0, 10])
  t.same(violated([waiter, granted('x', 1, [10, 20], 50, { sequence: 6 })]), ['fairness'])
  t.same(violated([waiter, granted('x', 1, [9, 20], 50, { sequence: 6 })]), [], 'the requests were concurrent')
})

t.test('L2 a waiter that polls again at once must keep its sequence number', async (t) => {
  const poll = stillWaiting('y', 7, [0, 1500])
  t.same(violated([poll, stillWaiting('y', 8, [1510, 3010])]), ['fairness'])
  t.same(violated([poll, granted('y', 1, [1510, 1520], 50, { requestId: 'y-waiting', sequence: 8 })]), ['fairness'])
  t.same(violated([poll, stillWaiting('y', 7, [1510, 3010])]), [])
  t.same(violated([poll, stillWaiting('y', 8, [4000, 5500])]), [], 'it polled again late')
  t.same(violated([poll, stillWaiting('y', 8, [1510, 6000])]), [], 'its second poll was delayed')
  t.same(violated([poll, stillWaiting('z', 8, [1510, 3010])]), [], 'it is another request')
  const endsAt = times.waitMs
  const lastPoll = stillWaiting('y', 7, [endsAt - 1000, endsAt - 5])
  t.same(
    violated([poll, lastPoll, stillWaiting('y', 8, [endsAt, endsAt + 10])]),
    [],
    'its wait ended between two polls',
  )
})

t.test('L1 a lock must not keep its holder for longer than the TTL while the clients are silent', async (t) => {
  const silences = [{ from: 0, until: 10_000 }]
  const before = shown(3, [0, 10])
  const late: When = [10 + expiryBoundMs, 20 + expiryBoundMs]
  t.same(violated([before, shown(3, late)], { silences }), ['expiry'])
  t.same(violated([before, shown(3, late)]), [], 'the holder may have renewed it')
  t.same(violated([before, shown(3, [9 + expiryBoundMs, 20 + expiryBoundMs])], { silences }), [], 'it still has time')
  t.same(violated([before, shown(4, late)], { silences }), [], 'a waiter has got it')
  t.same(violated([shown(null, [0, 10]), shown(null, late)], { silences }), [], 'it is free')
})

t.test('a node in the minority of a clean split must not grant, renew or read', async (t) => {
  const split: Partition = { shape: 'leaderInMinority', majority: [n2, n3], from: 100, until: 200 }
  const eventsAt = (when: When) => [granted('x', 1, when, 500), renewed('x', when, 500), shown(null, when)]
  for (const event of eventsAt([110, 120])) {
    t.same(violated([event], { partitions: [split] }), ['minority'])
    t.same(violated([event], { partitions: [{ ...split, majority: [] }] }), ['minority'], 'no side has a majority')
    t.same(violated([{ ...event, node: n2 }], { partitions: [split] }), [], 'the node is in the majority')
    t.same(violated([event], { partitions: [{ shape: 'bridge', from: 100, until: 200 }] }), [], 'it is no clean split')
  }
  for (const event of [...eventsAt([99, 120]), ...eventsAt([110, 201])])
    t.same(violated([event], { partitions: [split] }), [], 'the call began before the split, or ended after it')
})

for (const [of, boundMs] of [
  ['majority', electionBoundMs],
  ['recovery', recoveryBoundMs],
] as const) {
  t.test(`L3 a new client must get its lock in time, for the property "${of}"`, async (t) => {
    const probes: Probe[] = [{ client: 'probe', node: n1, lock: 'a', startedAt: 100, of }]
    const deadline = 100 + boundMs
    t.same(violated([], { probes, now: deadline }), [of])
    t.same(violated([], { probes, now: deadline - 1 }), [], 'it still has time')
    const afterSnapshot = { probes, hasStalledSnapshot: true }
    t.same(violated([], { ...afterSnapshot, now: deadline + snapshotRetryMs - 1 }), [], 'its node may await a snapshot')
    t.same(violated([], { ...afterSnapshot, now: deadline + snapshotRetryMs }), [of])
    t.same(violated([granted('x', 1, [100, 110], 50)], { probes, now: deadline }), [of], 'another client got it')
    t.same(violated([granted('probe', 1, [100, deadline], 50)], { probes, now: deadline }), [of], 'it came too late')
    t.same(violated([granted('probe', 1, [100, deadline - 1], 50)], { probes, now: deadline }), [])
  })
}

t.test('L3 the healed cluster must respond to every call whose client still waits', async (t) => {
  const pending = unanswered('x', 50, 'x-1')
  const recovered = { healedAt: 100, now: 100 + recoveryBoundMs }
  t.same(violated([pending], recovered), ['recovery'])
  t.same(violated([shown(null, [50, Infinity])], recovered), ['recovery'])
  t.same(violated([{ ...pending, isAbandoned: true }], recovered), [], 'the client has disconnected')
  t.same(violated([pending], { ...recovered, now: recovered.now - 1 }), [], 'the cluster still has time')
})

t.test('L3 the healed cluster must serve the reads that test it', async (t) => {
  const deadline = 100 + readBoundMs
  const probe = (read: Read) => [{ ...read, isProbe: true }]
  const served = shown(null, [100, 110])
  const failed: Read = { ...served, tracked: { ...served.tracked, token: 'failed' } }
  const late = { now: deadline + 1 }
  t.same(violated(probe(failed), late), ['recovery'])
  t.same(violated(probe(shown(null, [100, deadline + 1])), late), ['recovery'])
  t.same(violated(probe(served), late), [])
  t.same(violated([failed], late), [], 'other reads may fail')
})

t.test('S4 a retried request must not be granted or queued a second time', async (t) => {
  const ofRequest = { requestId: 'x-waiting' }
  const calls = [granted('x', 1, [0, 10], 100, ofRequest), released('x', 1, [20, 30])]
  t.same(violated([...calls, granted('x', 2, [40, 50], 100, ofRequest)]), ['retries'])
  t.same(violated([...calls, stillWaiting('x', 2, [40, 50])]), ['retries'])
  t.same(violated([...calls, stillWaiting('x', 1, [5, 50])]), [], 'that poll may have ended before the grant')
  t.same(violated([...calls, granted('x', 2, [40, 50], 100)]), [], 'it is another request')
  t.same(violated([...calls, granted('x', 2, [40, deduplicationMs], 100, ofRequest)]), [], 'its tombstone may be gone')
})

t.test('S4 a retried opening must not open a second session', async (t) => {
  const second = asSessionId('s-2')
  t.same(violated([opened([0, 10]), opened([20, 30], second)]), ['retries'])
  t.same(violated([opened([0, 10]), opened([20, 30])]), [])
  t.same(violated([opened([0, 10]), opened([20, deduplicationMs], second)]), [], 'its tombstone may be gone')
})

t.test('S8 a session holds a lock from the read that shows its sequence number', async (t) => {
  const queued = stillWaiting('x', 1, [0, 10], 'a', { session })
  const others = [queued, renewed('x', [20, 30], 200), granted('y', 2, [0, 100], 200)]
  const read = shown(1, [40, 50], { session })
  t.same(violated([...others, { ...read, follows: queued }]), ['exclusion'])
  t.same(violated([...others, read]), [], 'the read was not that of the waiter')
})

t.test('S8 a lock is not reserved for a session that knows its queue position', async (t) => {
  const free = shown(null, [40, 50])
  const reserved = { ...free, tracked: { ...free.tracked, isReserved: true } }
  const queued = stillWaiting('x', 1, [0, 10], 'a', { session })
  t.same(violated([queued, reserved]), ['sessions'])
  t.same(violated([stillWaiting('x', 1, [0, 10]), reserved]), [], 'the request has no session')
  t.same(violated([queued, unanswered('y', 0, 'y-1'), reserved]), [], 'another request has had no response')
})

t.test('S9 a holder must not leave a view while it counts on its lock', async (t) => {
  const removed = (at: number, cause: Removal['cause']) => ({ removals: [{ lock: 'a', token: 1, at, cause }] })
  const grant = granted('x', 1, [0, 10], 100)
  t.same(violated([grant], removed(99, 'expired')), ['removals'])
  t.same(violated([grant], removed(99, 'reset')), ['removals'])
  t.same(violated([grant], removed(5, 'expired')), ['removals'], 'the response to the holder was still under way')
  t.same(violated([grant], removed(100, 'expired')), [])
  t.same(violated([grant, released('x', 1, [40, 60])], removed(50, 'released')), [])
  t.same(violated([grant, released('x', 1, [60, 70])], removed(50, 'reset')), ['removals'], 'the release came later')

  const retried = [unanswered('x', 0, 'x-1'), grant]
  t.same(violated(retried, removed(50, 'unclaimed')), [], 'the retry has claimed the grant')
  t.same(violated(retried, removed(50, 'expired')), ['removals'])
  t.same(violated([grant], removed(50, 'unclaimed')), ['removals'], 'no response was lost')
})

t.test('a view must be synced and show the holders that reads show', async (t) => {
  const first = { lock: 'a', token: 1 }
  const second = { lock: 'b', token: 2 }
  const compared = (change: Partial<ViewComparison>) =>
    violated([], {
      comparisons: [{ at: 0, isSynced: true, viewed: [first, second], read: [second, first], ...change }],
    })
  t.same(compared({}), [])
  t.same(compared({ isSynced: false }), ['views'])
  t.same(compared({ viewed: [first] }), ['views'])
  t.same(compared({ read: [first] }), ['views'])
  t.same(compared({ viewed: [first, { lock: 'b', token: 3 }] }), ['views'])
})
