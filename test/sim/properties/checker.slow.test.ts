// Tests the client-side checker. Each guarantee has a handwritten history that violates it and a similar one that does
// not. Times are in milliseconds.
import t from 'tap'
import { asIndex, asLockName, asRequestId, asSequence, asSessionId, asToken } from '../../../src/base/ids.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import { someLock } from '../world/script.ts'
import { beliefsOf, violationsIn } from './checker.ts'
import type { Call, CallTiming } from './checker.ts'
import type { ClientName } from './schedule.ts'

type When = readonly [sentAt: number, repliedAt: number]

function tracked([sentAt, repliedAt]: When, result: Exclude<Result, { kind: 'queued' }>): CallTiming {
  return { reply: { kind: 'outcome', index: asIndex(1), result }, sentAt, repliedAt }
}

/** `client` is granted the token for `validForMs`, under a request of that name. */
function granted(
  client: ClientName,
  token: number,
  when: When,
  validForMs: number,
  request = `${client}-${token}`,
): Call {
  const result = {
    kind: 'granted',
    lock: someLock,
    token: asToken(token),
    session: null,
    requestId: asRequestId(request),
    mode: 'exclusive',
    sequence: asSequence(token),
    ttlMs: validForMs,
    validForMs,
  } as const
  return { kind: 'ask', client, request, tracked: tracked(when, result) }
}

function unanswered(client: ClientName, sentAt: number, request: string): Call {
  return { kind: 'ask', client, request, tracked: { reply: null, sentAt, repliedAt: Infinity } }
}

function released(client: ClientName, token: number, when: When): Call {
  const result = { kind: 'released', lock: asLockName(someLock), token: asToken(token) } as const
  return { kind: 'release', client, token: asToken(token), tracked: tracked(when, result) }
}

function stale(client: ClientName, token: number, when: When, endedBy: 'released' | 'unclaimed'): Call {
  const result = { kind: 'rejected', code: 'token_stale', token: asToken(token), endedBy } as const
  return { kind: 'release', client, token: asToken(token), tracked: tracked(when, result) }
}

function renewed(client: ClientName, when: When, validForMs: number | 'session_ended'): Call {
  const session = asSessionId('a session')
  const renewal =
    validForMs === 'session_ended'
      ? ({ session, rejection: validForMs } as const)
      : { session, ttlMs: validForMs, validForMs, requests: 1 }
  return { kind: 'renewSession', client, tracked: tracked(when, { kind: 'sessionsRenewed', renewals: [renewal] }) }
}

function shown(token: number | null, [sentAt, repliedAt]: When): Call {
  return { kind: 'read', tracked: { token: token === null ? null : asToken(token), sentAt, repliedAt } }
}

t.test('S1 two clients that rely on the lock at the same time are detected', async (t) => {
  t.match(violationsIn([granted('x', 1, [0, 10], 100), granted('y', 2, [0, 90], 100)]), [/^S1/])
  t.same(violationsIn([granted('x', 1, [0, 10], 100), granted('y', 2, [0, 100], 100)]), [])
  const passedOn = [granted('x', 1, [0, 10], 100), released('x', 1, [50, 60]), granted('y', 2, [0, 55], 100)]
  t.same(violationsIn(passedOn), [], 'a client that asks for the end no longer counts on the lock')
  const twice = [granted('x', 1, [0, 10], 100, 'same'), granted('x', 1, [20, 30], 100, 'same')]
  t.same(violationsIn(twice), [], 'one grant, told twice')
})

t.test('S1 a renewal of a session extends its grants', async (t) => {
  const calls = [granted('x', 1, [0, 10], 100), renewed('x', [50, 60], 100), granted('y', 2, [0, 120], 200)]
  t.match(violationsIn(calls), [/^S1/])
  const late = [granted('x', 1, [0, 10], 100), renewed('x', [50, 130], 100)]
  t.match(beliefsOf(late), [
    { from: 10, until: 100 },
    { from: 130, until: 150 },
  ])
})

t.test('S2 a token that does not increase is detected', async (t) => {
  t.match(violationsIn([granted('x', 5, [0, 10], 20), granted('y', 4, [15, 30], 100)]), [/^S2/, /^S2/])
  t.match(
    violationsIn([granted('x', 5, [0, 10], 20), granted('y', 4, [5, 30], 100)]),
    [/^S2/],
    'y asked before token 5 was known, but counts on token 4 afterwards',
  )
  t.same(violationsIn([granted('x', 5, [0, 10], 20), granted('y', 4, [5, 30], 20)]), [], 'told when it was over')
  const first = unanswered('y', 5, 'same')
  t.same(violationsIn([granted('x', 5, [0, 10], 20), first, granted('y', 4, [15, 40], 20, 'same')]), [])
})

t.test('S3 an acknowledged grant that a read does not show is detected', async (t) => {
  const hold = granted('x', 3, [0, 10], 100)
  for (const token of [null, 4]) t.match(violationsIn([hold, shown(token, [20, 30])]), [/^S3/])
  t.same(violationsIn([hold, shown(3, [20, 30])]), [])
  t.same(violationsIn([hold, shown(null, [5, 30])]), [], 'the read had begun before')
  t.same(violationsIn([hold, shown(null, [20, 100])]), [], 'the time was over')
})

t.test('S6 a read that returns a token after its release was acknowledged is detected', async (t) => {
  const calls = [granted('x', 3, [0, 10], 100), released('x', 3, [20, 30])]
  t.match(violationsIn([...calls, shown(3, [31, 40])]), [/^S6/])
  t.same(violationsIn([...calls, shown(3, [29, 40])]), [])
})

t.test('S5 a grant that ends early without a release is detected', async (t) => {
  const hold = granted('x', 3, [0, 10], 100)
  t.match(violationsIn([hold, stale('x', 3, [20, 30], 'unclaimed')]), [/^S5/])
  t.same(violationsIn([hold, stale('x', 3, [20, 30], 'released')]), [], 'released twice')
  t.same(violationsIn([hold, stale('x', 3, [20, 101], 'unclaimed')]), [], 'answered when the time was over')
  t.match(violationsIn([hold, renewed('x', [20, 30], 'session_ended')]), [/^S5/])
  t.same(violationsIn([hold, renewed('y', [20, 30], 'session_ended')]), [])
})
