// How the HTTP API and the client show locks that are held as Redis keys.
import t from 'tap'
import { LockClient } from '../../../../src/client/index.ts'
import { startOneMember } from '../../../support/http/one-member.ts'
import { createKey, keyValue } from '../redis-keys.ts'

const member = await startOneMember()
const url = await member.app.listen({ host: '127.0.0.1', port: 0 })
const client = new LockClient({ endpoints: [url] })
t.teardown(async () => {
  await client.close()
  await member[Symbol.asyncDispose]()
})
await createKey(member.node, 'endless', Infinity)
await createKey(member.node, 'timed', 60_000)

const endless = {
  owner: 'worker',
  mode: 'exclusive',
  redisKey: true,
  neverExpires: true,
  expiresInMs: 3_155_760_000_000,
}

t.test('responses mark keys, report a whole number as their expiry, and never contain their values', async (t) => {
  const post = (verb: string, payload: object) =>
    member.app.inject({ method: 'POST', url: `/v1/locks/endless/${verb}`, payload })
  const responses = [
    await member.app.inject('/v1/locks/endless'),
    await post('acquire', {}),
    await post('check', { token: 1 }),
  ]
  for (const response of responses) t.match(response.json(), { holders: [endless] })
  const list = await member.app.inject('/v1/locks')
  t.match(list.json(), { locks: [{ holders: [endless] }, { holders: [{ redisKey: true, neverExpires: undefined }] }] })
  for (const { body } of [...responses, list]) t.notMatch(body, keyValue)
  for (const verb of ['renew', 'downgrade', 'revoke']) {
    const response = await post(verb, { token: 1 })
    t.match([response.statusCode, response.json()], [409, { code: 'redis_key', token: 1 }], verb)
  }
})

t.test('the client shows keys in reads and events', async (t) => {
  t.match(await client.inspect('endless'), { holders: [endless] })
  const events: unknown[] = []
  for await (const event of client.watch('endless')) {
    if (!('holder' in event)) continue
    events.push(event)
    if (event.type === 'broken') break
    await client.break('endless')
  }
  t.match(events, [{ holder: endless }, { type: 'broken', holder: { redisKey: true } }])
  t.notMatch(JSON.stringify(events), keyValue)
})
