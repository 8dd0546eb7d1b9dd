import t from 'tap'
import {
  acquire,
  get,
  isProblem,
  lockPath,
  openSession,
  post,
  release,
  tokenOf,
} from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

t.test('readers share a lock and its fence, and each holder is shown with its mode', async (t) => {
  const session = await openSession(app)
  const first = await acquire(app, 'read', { mode: 'shared' })
  const second = await acquire(app, 'read', { mode: 'shared', session })
  const fence = tokenOf(first)
  t.match(first.body, { mode: 'shared', fence })
  t.match(second.body, { mode: 'shared', fence, token: Number })
  isProblem(t, await acquire(app, 'read'), 'lock_held')
  const shown = await get(app, '/v1/locks/read')
  t.match(shown.body, {
    holderCount: 2,
    holders: [
      { mode: 'shared', fence },
      { mode: 'shared', fence },
    ],
  })
  t.match((await get(app, `/v1/sessions/${session}`)).body, {
    holds: [{ lock: 'read', mode: 'shared' }],
  })
})

t.test('a semaphore grants permits up to its limit, on which all requests must agree', async (t) => {
  t.match((await acquire(app, 'five', { limit: 5, permits: 4 })).body, { mode: 'permits', limit: 5, permits: 4 })
  isProblem(t, await acquire(app, 'five', { limit: 5, permits: 2 }), 'lock_held')
  t.match((await acquire(app, 'five', { limit: 5 })).body, { permits: 1, fence: undefined })
  isProblem(t, await acquire(app, 'five', { limit: 6 }), 'limit_mismatch', { max: 5 })
})

t.test('only an exclusive holder can downgrade a lock to shared mode', async (t) => {
  const token = tokenOf(await acquire(app, 'down'))
  const shared = await post(app, lockPath('down', 'downgrade'), { token })
  t.equal(shared.status, 200)
  t.match(shared.body, { lock: 'down', token, mode: 'shared' })
  t.match((await acquire(app, 'down', { mode: 'shared' })).body, { fence: shared.body['fence'] })
  t.equal((await release(app, 'down', { token })).status, 200)
  isProblem(t, await post(app, lockPath('down', 'downgrade'), { token }), 'token_stale', { endedBy: 'released' })
  const permit = tokenOf(await acquire(app, 'permit', { limit: 1 }))
  isProblem(t, await post(app, lockPath('permit', 'downgrade'), { token: permit }), 'not_exclusive')
})
