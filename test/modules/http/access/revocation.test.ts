// Tests that calls in progress end when their caller loses access, also without a change of the access file.
import t from 'tap'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { createKey } from '../../../../src/access/access-keys.ts'
import { sharedSettingsOf } from '../../../../src/base/config-source.ts'
import { acquire, eventually, isProblem, openSession, tokenOf } from '../../../support/http/calling.ts'
import { LineClient } from '../mux/line-client.ts'
import { serve, startOneMember } from '../../../support/http/one-member.ts'
import { startGuarded } from '../../../support/http/guarded.ts'

const team = { ann: { hold: ['*'] }, root: { administer: true } }

t.test('a key that expires counts as revoked: its waits end, and it can only release', async (t) => {
  let now = Date.parse('2030-01-30T23:59:59Z')
  const { as, using, change, untilWaiting } = await startGuarded(t, team, { now: () => now })
  const { key, ...hashed } = createKey()
  change('ann', { keys: [{ ...hashed, expires: '2030-01-31' }] })
  const expiry = async () =>
    /^holdfast_key_expires_timestamp_seconds (.*)/m.exec((await as('root').get('/metrics')).text)?.[1]
  t.equal(await expiry(), String(now / 1000 + 1))
  const token = tokenOf(await using(key).lock('acquire', 'a'))
  const waiting = using(key).lock('acquire', 'a', { waitMs: 60_000 })
  await untilWaiting(1)
  now += 1000
  isProblem(t, await waiting, 'unauthenticated', { detail: /expired at 2030-01-31T00:00:00/ })
  isProblem(t, await using(key).lock('renew', 'a', { token }), 'unauthenticated')
  t.equal((await using(key).lock('release', 'a', { token })).status, 200)
  t.equal(await expiry(), String(now / 1000), 'the alert keeps firing')
  change('ann', { keys: [{ ...hashed, expires: '2030-01-31', revoked: true }] })
  t.equal(await expiry(), '+Inf')
})

t.test('the wait of a token ends when its signing key is withdrawn', async (t) => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = join(t.testdir({ keys: JSON.stringify({ keys: [await exportJWK(publicKey)] }) }), 'keys')
  const issuers = { own: { issuer: 'https://issuer.example', audience: 'holdfast', keys } }
  let now = 0
  const identities = { ...team, ann: { ...team.ann, subjects: { own: ['worker'] } } }
  const { as, using, access, untilWaiting } = await startGuarded(t, identities, { issuers, now: () => now })
  const jwt = await new SignJWT({ iss: issuers.own.issuer, aud: 'holdfast', sub: 'worker', exp: 3600 })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(privateKey)
  await as('root').lock('acquire', 'a')
  const waiting = using(jwt).lock('acquire', 'a', { waitMs: 60_000 })
  await untilWaiting(1)
  const before = sharedSettingsOf(access.jwts.sources)
  t.match(before, [{ setting: 'issuer_keys:own' }])
  writeFileSync(keys, '{"keys": []}')
  now += 1000
  await access.jwts.refreshKeys()
  isProblem(t, await waiting, 'unauthenticated', { detail: /no longer trusted/ })
  t.notSame(sharedSettingsOf(access.jwts.sources), before, 'a node with the old file would report another digest')
})

t.test('a backup is audited from its start, and aborted when its key is revoked', async (t) => {
  const { as, node, acts, revoke } = await startGuarded(t, team)
  // A disk that never responds keeps the backup in progress.
  let isClosed = false
  Object.assign(node.replica?.backups ?? {}, {
    begin: () => ({ to: 1, read: () => {}, close: () => (isClosed = true) }),
  })
  const backup = as('root')
    .get('/v1/backup')
    .catch(() => null)
  await eventually(() => acts.length > 0 || null)
  revoke('root')
  t.not((await backup)?.status, 200)
  t.ok(isClosed)
  t.same(
    acts.slice(0, 2).map(({ act, outcome }) => `${act} ${outcome}`),
    ['backup started', 'reloadAccessFile ok'],
  )
  t.match(acts[1]?.object, { identities: { length: 1, 0: 'root' }, digest: /^\w{12}$/ })
  t.match(acts.at(-1), { act: 'backup', outcome: 'unauthenticated' })
})

t.test('the end of a complete backup is audited', async (t) => {
  const { app, keys, acts } = await startGuarded(t, team)
  await app.inject({ url: '/v1/backup', headers: { authorization: `Bearer ${keys.root}` } })
  await eventually(() => acts.length > 1 || null)
  t.same(
    acts.map(({ act, outcome }) => `${act} ${outcome}`),
    ['backup started', 'backup ok'],
  )
})

t.test('a node without an access file ends its waits and streams once the cluster enforces permissions', async (t) => {
  await using member = await startOneMember()
  const { node } = member
  const app = await serve(node, undefined, null, { failsClosed: true })
  t.teardown(() => app.close())
  await eventually(() => (node.replica?.table.version ?? 0) >= 5 || null)
  await acquire(app, 'a')
  const waiting = acquire(app, 'a', { waitMs: 60_000 })
  const lines = await LineClient.to(t, app)
  lines.send({ id: 1, method: 'GET', path: '/v1/events' })
  await lines.find((line) => JSON.stringify(line).includes('synced'))
  await eventually(() => node.replica?.table.waiting === 1 || null)
  node.replica?.call({ command: { kind: 'requireAccess' }, waitMs: 0, respond: () => true })
  isProblem(t, await waiting, 'no_leader', { detail: /has no access file/ })
  await lines.find((line) => JSON.stringify(line).includes('dropped'))
})

t.test('an anonymous caller learns nothing about locks that have an owner, and cannot raise a TTL', async (t) => {
  const { as, using, node } = await startGuarded(t, team)
  const before = await serve(node)
  t.teardown(() => before.close())
  const old = { token: tokenOf(await acquire(before, 'old', { ttlMs: 60_000 })), session: await openSession(before) }
  const token = tokenOf(await as('ann').lock('acquire', 'held'))
  const session = await as('ann').openSession()
  const broken = tokenOf(await as('ann').lock('acquire', 'broken'))
  await as('root').lock('break', 'broken', { reason: 'incident' })
  const anonymous = using(null)
  const index = node.replica?.table.epochs.values().next().value?.number
  const responses = await Promise.all([
    ...['renew', 'release', 'downgrade'].flatMap((verb) => [
      anonymous.lock(verb, 'held', { token }),
      anonymous.lock(verb, 'free', { token }),
      anonymous.lock(verb, 'broken', { token: broken }),
    ]),
    anonymous.call('POST', '/v1/locks/release', {
      locks: [
        { lock: 'old', token: old.token },
        { lock: 'held', token },
      ],
    }),
    ...[session, 's-999'].flatMap((id) => [
      anonymous.call('POST', `/v1/sessions/${id}/renew`),
      anonymous.call('DELETE', `/v1/sessions/${id}`),
      anonymous.call('POST', '/v1/sessions/renew', { sessions: [id] }),
    ]),
  ])
  t.same(
    [...new Set(responses.map(({ status, body }) => `${status} ${body.detail}`))],
    ['401 nothing was done: this cluster needs a key: send "Authorization: Bearer <key>"'],
  )
  t.equal(node.replica?.table.epochs.values().next().value?.number, index, 'no command reached the log')
  const batch = await anonymous.call('POST', '/v1/sessions/renew', { sessions: [old.session, session, 's-999'] })
  t.same(Object.keys(batch.body), ['renewed', 'gone'])
  t.same(batch.body['gone'], [session, 's-999'])
  const ttlMs = 86_400_000
  t.has((await anonymous.lock('renew', 'old', { token: old.token, ttlMs })).body, { ttlMs: 60_000 })
  t.has((await anonymous.call('POST', `/v1/sessions/${old.session}/renew`, { ttlMs })).body, { ttlMs: 30_000 })
})
