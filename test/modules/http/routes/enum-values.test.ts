// A caller without the header `Holdfast-Api`, such as curl, reads the real `mode` and `endedBy` in every response.
import t from 'tap'
import { acquire, get, lockPath, openSession, post, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

t.test('every response has the real mode', async (t) => {
  const session = await openSession(app)
  const token = tokenOf(await acquire(app, 'pool', { limit: 2, session }))
  for (const requestId of ['first', 'second'])
    await acquire(app, 'pool', { mode: 'shared', session, requestId, waitMs: 60_000, pollMs: 0 })
  const holders = [{ mode: 'permits' }]
  const waiters = [{ mode: 'shared' }]

  t.match((await acquire(app, 'pool')).body, { code: 'lock_held', holders })
  t.match((await get(app, '/v1/locks/pool')).body, { holders, queue: [...waiters, ...waiters] })
  t.match((await get(app, '/v1/locks?prefix=pool')).body, { locks: [{ holders }] })
  t.match((await get(app, `/v1/sessions/${session}`)).body, { holds: holders })
  t.match((await post(app, lockPath('pool', 'check'), { token })).body, { holders })
  t.match((await get(app, `/v1/locks/pool/requests/second?session=${session}`)).body, {
    blockedBy: [{ holders, ahead: waiters }],
  })
  t.match((await post(app, lockPath('pool', 'break'), {})).body, { holders })
})

t.test('every response says how a grant really ended', async (t) => {
  const request = { once: 'today', requestId: 'a-request-that-is-broken' }
  const token = tokenOf(await acquire(app, 'job', request))
  await post(app, lockPath('job', 'break'), {})
  const ended = { endedBy: 'broken' }

  t.match((await acquire(app, 'job', request)).body, { code: 'already_released', ...ended })
  t.match((await post(app, lockPath('job', 'renew'), { token })).body, { code: 'token_stale', ...ended })
  t.match((await post(app, lockPath('job', 'check'), { token })).body, ended)
  t.match((await get(app, `/v1/locks/job/requests/${request.requestId}`)).body, ended)
  t.match((await get(app, '/v1/jobs/job')).body, { runs: [ended] })

  const other = tokenOf(await acquire(app, 'other'))
  await post(app, lockPath('other', 'break'), {})
  t.match((await post(app, '/v1/locks/release', { locks: [{ lock: 'other', token: other }] })).body, { stale: [ended] })
})
