// Tests the safety checks with handwritten violations and similar valid cases.
import t from 'tap'
import { findMismatch, HolderChecks } from './checks.ts'

const fresh = () => new HolderChecks({ hosts: [] }, [])
const party = { name: 'x', hasExited: false }
const lock = (token: number, leftMs = 1000) => ({
  name: 'a',
  token,
  signal: new AbortController().signal,
  remainingMs: () => leftMs,
})

t.test('S1 two clients that rely on the same lock are detected', async (t) => {
  const beliefs = fresh()
  const first = lock(1)
  beliefs.begins({ lock: first, party })
  t.throws(() => beliefs.begins({ lock: lock(2), party }), /^S1/)
  const others = fresh()
  others.begins({ lock: first, party })
  others.ends(first)
  others.begins({ lock: lock(2, 0), party })
  others.begins({ lock: lock(3), party })
})

t.test('S2 a token that does not increase is detected', async (t) => {
  const beliefs = fresh()
  const first = lock(5)
  beliefs.begins({ lock: first, party })
  beliefs.ends(first)
  t.throws(() => beliefs.begins({ lock: lock(4), party }), /^S2/)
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
