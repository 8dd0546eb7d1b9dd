// A response repeats the name in its path, so that a client can detect a gateway that has changed the path's encoding.
import { randomUUID } from 'node:crypto'
import t from 'tap'
import { routes } from '../../../../src/http/routes.ts'
import { get, openSession, post, remove, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

t.test('every response body about a lock, job or group declares its name', async (t) => {
  for (const { method, path, operation } of routes) {
    if (!/:(lock|group)\b/.test(path)) continue
    for (const [status, schema] of Object.entries(operation.responses)) {
      if (status === 'empty') continue
      const fields = Object.keys(Object(schema).properties)
      t.match(fields.join(), /\b(lock|job|group)\b/, `${method} ${path}`)
    }
  }
})

t.test('the optional names are sent as the node decoded them', async (t) => {
  await using member = await startOneMember()
  const { app } = member
  for (const name of ['billing/report', 'billing%2Freport', 'a b+e\u0301']) {
    const encoded = encodeURIComponent(name)
    const requestId = randomUUID()
    const path = `/v1/locks/${encoded}`
    const token = tokenOf(await post(app, `${path}/acquire`, { requestId }))
    t.equal((await post(app, `${path}/check`, { token })).body['lock'], name)
    t.equal((await get(app, `${path}/events`)).body['lock'], name)
    t.equal((await get(app, `${path}/requests/${requestId}`)).body['lock'], name)
    t.equal((await remove(app, `${path}/requests/${requestId}`)).body['lock'], name)
    const heartbeat = { session: await openSession(app), count: 1 }
    t.equal((await post(app, `/v1/partitions/${encoded}/heartbeat`, heartbeat)).body['group'], name)
  }
})
