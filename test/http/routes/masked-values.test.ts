// Callers without the header `Holdfast-Api` read masked enum values, with the real value in a second field.
import t from 'tap'
import { acquire, get, lockPath, openSession, post, tokenOf } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

t.test('every masked mode comes with actualMode', async (t) => {
  const session = await openSession(app)
  const token = tokenOf(await acquire(app, 'pool', { limit: 2, session }))
  for (const requestId of ['first', 'second'])
    await acquire(app, 'pool', { mode: 'shared', session, requestId, waitMs: 60_000, pollMs: 0 })
  const holders = [{ mode: 'exclusive', actualMode: 'permits' }]
  const waiters = [{ mode: 'exclusive', actualMode: 'shared' }]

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

t.test('every masked endedBy comes with actualEndedBy', async (t) => {
  const request = { once: 'today', requestId: 'a-request-that-is-broken' }
  const token = tokenOf(await acquire(app, 'job', request))
  await post(app, lockPath('job', 'break'), {})
  const ended = { endedBy: 'unknown', actualEndedBy: 'broken' }

  t.match((await acquire(app, 'job', request)).body, { code: 'already_released', ...ended })
  t.match((await post(app, lockPath('job', 'renew'), { token })).body, { code: 'token_stale', ...ended })
  t.match((await post(app, lockPath('job', 'check'), { token })).body, ended)
  t.match((await get(app, `/v1/locks/job/requests/${request.requestId}`)).body, ended)
  t.match((await get(app, '/v1/jobs/job')).body, { runs: [ended] })

  const other = tokenOf(await acquire(app, 'other'))
  await post(app, lockPath('other', 'break'), {})
  t.match((await post(app, '/v1/locks/release', { locks: [{ lock: 'other', token: other }] })).body, { stale: [ended] })
})
