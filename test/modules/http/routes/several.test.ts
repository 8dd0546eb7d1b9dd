import t from 'tap'
import { acquire, get, isProblem, lockPath, openSession, post, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

const acquireAll = (body: object) => post(app, '/v1/locks/acquire', body)

t.test(
  'a multi-lock is granted when all its locks are free, and the waiting request shows what blocks it',
  async (t) => {
    const token = tokenOf(await acquire(app, 'accounts/2', { owner: 'audit', metadata: { shift: 1 } }))
    const session = await openSession(app)
    const asked = { locks: ['first', 'accounts/2'], session, requestId: 'transfer' }
    isProblem(t, await acquireAll(asked), 'lock_held', { lock: 'accounts/2' })
    t.match(await acquireAll({ ...asked, waitMs: 60_000, pollMs: 0 }), { status: 202, body: { requestId: 'transfer' } })
    t.match((await get(app, `/v1/locks/first/requests/transfer?session=${session}`)).body, {
      blockedBy: [
        { lock: 'accounts/2', waitsFor: 'holder', holders: [{ owner: 'audit', alive: true, metadata: { shift: 1 } }] },
      ],
    })
    t.match((await get(app, '/v1/locks/first')).body, {
      severalCount: 1,
      waitingForSeveral: [{ busy: ['accounts/2'] }],
    })
    await post(app, lockPath('accounts/2', 'release'), { token })
    const { locks } = (await acquireAll(asked)).body
    t.strictSame(locks, [
      { lock: 'first', token: token + 1 },
      { lock: 'accounts/2', token: token + 2 },
    ])

    await post(app, lockPath('first', 'break'), { reason: 'stuck' })
    t.strictSame((await post(app, '/v1/locks/release', { locks, session })).body, {
      released: [{ lock: 'accounts/2', token: token + 2 }],
      stale: [{ lock: 'first', token: token + 1, endedBy: 'broken', reason: 'stuck' }],
    })
  },
)

t.test('S5 a retried multi-lock request gets the validity of the lock that expires first', async (t) => {
  const asked = { locks: ['renewed', 'not renewed'], ttlMs: 60_000, requestId: 'one-of-sixteen-or-more' }
  const before = tokenOf(await acquire(app, 'before'))
  await acquireAll(asked)
  t.equal((await post(app, lockPath('renewed', 'renew'), { token: before + 1, ttlMs: 600_000 })).status, 200)
  t.ok(Number((await acquireAll(asked)).body['validForMs']) < 60_000)
})

t.test('a list may have one lock, and a lock may be called acquire', async (t) => {
  t.match((await acquireAll({ locks: ['acquire'] })).body, { locks: [{ lock: 'acquire' }] })
  t.match((await get(app, '/v1/locks/acquire')).body, { holders: [{ mode: 'exclusive' }] })
})

t.test('an invalid list of locks is rejected, and nothing is acquired', async (t) => {
  const many = Array.from({ length: 65 }, (_, place) => `wrong/${place}`)
  const wrong = [
    [{}, /locks/],
    [{ locks: [] }, /locks/],
    [{ locks: 'wrong/a' }, /locks/],
    [{ locks: many }, /locks.*64/],
    [{ locks: ['wrong/a', 'wrong/b', 'wrong/a'] }, /"wrong\/a" twice/],
    [{ locks: ['wrong/a', ''] }, /512 bytes/],
    [{ locks: ['wrong/a', '\ud800'] }, /UTF-8/],
    [{ locks: ['wrong/a', 'wrong/b'], mode: 'shared' }, /mode/],
    [{ locks: ['wrong/a', 'wrong/b'], limit: 2 }, /limit/],
    [{ locks: ['wrong/a', 'wrong/b'], session: 's-1', ttlMs: 5_000 }, /ttlMs/],
  ] as const
  for (const [body, detail] of wrong)
    t.match(await acquireAll(body), { status: 400, body: { code: 'invalid_request', detail } })
  t.same((await get(app, '/v1/locks?prefix=wrong')).body['locks'], [])
  const twice = [1, 2].map((token) => ({ lock: 'a', token }))
  isProblem(t, await post(app, '/v1/locks/release', { locks: twice }), 'invalid_request', { field: 'locks' })
})
