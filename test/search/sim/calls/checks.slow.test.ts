// Tests the safety checks with handwritten violations and similar valid cases.
import t from 'tap'
import { VirtualTime } from '../../../../src/testing/virtual-time.ts'
import { findMismatch, HolderChecks } from './checks.ts'
import { ClientProcess } from './client-process.ts'
import { CallsEvents } from './rare-events.ts'

const fresh = () => new HolderChecks({ hosts: [] }, [], new CallsEvents())
const process = new ClientProcess('x', new VirtualTime(), { rate: 1, hasBootClock: false })
const program = { name: 'x', process, onLost: 'abort' } as const
const lock = (token: number, leftMs = 1000) => ({
  name: 'a',
  token,
  signal: new AbortController().signal,
  remainingMs: () => leftMs,
})

t.test('S1 two clients that rely on the same lock are detected', async (t) => {
  const beliefs = fresh()
  const first = lock(1)
  beliefs.begins({ lock: first, program })
  t.throws(() => beliefs.begins({ lock: lock(2), program }), /^S1/)
  const others = fresh()
  others.begins({ lock: first, program })
  others.ends(first)
  others.begins({ lock: lock(2, 0), program })
  others.begins({ lock: lock(3), program })
})

t.test('S2 a token that does not increase is detected', async (t) => {
  const beliefs = fresh()
  const first = lock(5)
  beliefs.begins({ lock: first, program })
  beliefs.ends(first)
  t.throws(() => beliefs.begins({ lock: lock(4), program }), /^S2/)
})

t.test('a response to a different request is detected by its identifying fields', async (t) => {
  const request = {
    endpoint: 'http://n1:1',
    method: 'POST',
    path: '/v1/locks/a%2Fb/release',
    body: { token: 3 },
    timeoutMs: 1,
  } as const
  const answer = (body: object) => ({ status: 200, body, cluster: null, leader: null, retryAfterMs: null })
  t.equal(findMismatch(request, answer({ lock: 'a/b', token: 3 })), null)
  t.match(findMismatch(request, answer({ lock: 'a', token: 3 })), /lock "a\/b" was answered for "a"/)
  t.match(findMismatch(request, answer({ lock: 'a/b', token: 4 })), /token 3 was answered for 4/)
  const cancel = {
    ...request,
    method: 'DELETE',
    path: '/v1/locks/a/requests/r-1?session=s-1',
    body: undefined,
  } as const
  t.equal(findMismatch(cancel, answer({ state: 'ended' })), null)
  t.match(findMismatch(cancel, answer({ requestId: 'r-2' })), /requestId "r-1"/)
})
