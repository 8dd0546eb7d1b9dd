import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import type { App } from '../../../../src/http/server.ts'
import { eventually, get, isProblem, tokenOf } from '../../../support/http/calling.ts'
import { startGuarded } from '../../../support/http/guarded.ts'
import { NoticeStream } from '../../../support/http/notice-stream.ts'
import { createNode, serve, startOneMember } from '../../../support/http/one-member.ts'
import { listen, open } from '../../../support/http/raw-connection.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { authority, certificate, tlsPort, writeCredentials } from '../../../support/tls/test-certificates.ts'

const team = { ann: { hold: ['*'] }, bob: { hold: ['*'] }, root: { administer: true } }
const leader = { type: 'leader', leader: 'http://127.0.0.1:1' }

async function openAt(t: Test, app: App, key?: string): Promise<NoticeStream> {
  const headers = key === undefined ? {} : { authorization: `Bearer ${key}` }
  return NoticeStream.open(t, `http://127.0.0.1:${await listen(app)}`, { headers })
}

/** Requests a stream on a connection whose client stops reading once the stream is open. */
async function openStalled(app: App, key?: string): Promise<Duplex> {
  const opened = Promise.withResolvers<void>()
  let isReading = true
  const socket = new Duplex({
    read: () => {},
    write: (chunk: Buffer, _encoding, written) => {
      if (isReading) written()
      if (!chunk.includes('event: leader')) return
      isReading = false
      opened.resolve()
    },
  })
  app.server.emit('connection', socket)
  const authorization = key === undefined ? '' : `authorization: Bearer ${key}\r\n`
  socket.push(`GET /v1/notices HTTP/1.1\r\nhost: x\r\n${authorization}\r\n`)
  await opened.promise
  return socket
}

t.test('a stream names the leader, and then the revoked and broken grants of its own identity', async (t) => {
  const { app, as, keys, node } = await startGuarded(t, team)
  const ann = await openAt(t, app, keys.ann)
  const bob = await openAt(t, app, keys.bob)
  t.match(ann.response.headers, {
    'content-type': 'text/event-stream',
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
    'holdfast-cluster': node.bootstrapRecord?.clusterId,
  })
  const token = tokenOf(await as('ann').lock('acquire', 'a'))
  const session = await as('bob').openSession()
  await as('bob').lock('acquire', 'b', { session })
  await as('root').lock('revoke', 'a', {})
  await ann.first('renew')
  await as('root').lock('break', 'b', {})
  await bob.first('renew')
  t.strictSame(ann.notices, [leader, { type: 'renew', tokens: [token], sessions: [] }])
  t.strictSame(bob.notices, [leader, { type: 'renew', tokens: [], sessions: [session] }])
  t.match((await as('root').get('/metrics')).text, /^holdfast_notice_streams 2$/m)
  ann.response.destroy()
  await eventually(() => node.replica?.notices.streams === 1)
})

t.test('a stream ends when its key is revoked, and does not open again', async (t) => {
  const { app, keys, node, revoke, addKey } = await startGuarded(t, team)
  const kept = await openAt(t, app, addKey('ann'))
  const stream = await openAt(t, app, keys.ann)
  revoke('ann')
  t.equal(node.replica?.notices.streams, 1, 'no further notice is sent')
  await stream.closed
  t.same(stream.notices, [leader, { type: 'dropped', reason: 'access' }])
  t.match(await (await openAt(t, app, keys.ann)).problem(), { code: 'unauthenticated' })
  t.same(kept.notices, [leader])
})

t.test('an open stream is no use of its key, so that a rotated key is seen to be unused', async (t) => {
  const { app, keys, access, change } = await startGuarded(t, team)
  await openAt(t, app, keys.ann)
  t.equal(access.usedKeys.size, 1, 'opening it is one')
  access.usedKeys.clear()
  change('bob', { limit: 1 })
  t.equal(access.usedKeys.size, 0)
})

t.test('the end of a stream is not audited as a denial, because its client may have a newer key', async (t) => {
  const { app, keys, acts, revoke } = await startGuarded(t, team)
  const outcomes = () => acts.filter(({ act }) => act === 'streamNotices').map(({ outcome }) => outcome)
  const stream = await openAt(t, app, keys.ann)
  revoke('ann')
  await stream.closed
  t.same(outcomes(), [])
  await openAt(t, app, keys.ann)
  t.same(outcomes(), ['unauthenticated'])
})

t.test('a stream ends when its token moves to another identity with the same permissions', async (t) => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = join(temporaryDirectory(t), 'keys')
  writeFileSync(keys, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const issuers = { own: { issuer: 'https://issuer.example', audience: 'holdfast', keys } }
  const worker = { hold: ['*'], subjects: { own: ['worker'] } }
  const { app, access } = await startGuarded(t, { ann: worker }, { issuers, now: () => 0 })
  const jwt = await new SignJWT({ iss: issuers.own.issuer, aud: 'holdfast', sub: 'worker', exp: 3600 })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(privateKey)
  const stream = await openAt(t, app, jwt)
  access.update({ identities: { bob: worker }, issuers })
  t.same(await stream.first('dropped'), { type: 'dropped', reason: 'access' })
})

t.test('a node that is not running rejects a stream, so that its client tries another', async (t) => {
  const starting = await serve(createNode())
  t.teardown(() => starting.close())
  isProblem(t, await get(starting, '/v1/notices'), 'no_leader')
  const { node, app } = await startOneMember()
  t.teardown(() => app.close())
  await new Promise<void>((resolve) => node.stop(resolve))
  isProblem(t, await get(app, '/v1/notices'), 'no_leader', { detail: /stopping/ })
})

t.test('a node that stops closes its streams, even one that is not read', async (t) => {
  const member = await startOneMember()
  const stream = await openAt(t, member.app)
  const stalled = await openStalled(member.app)
  await Promise.all([member[Symbol.asyncDispose](), stream.closed, once(stalled, 'close')])
  t.same(stream.notices, [leader, { type: 'dropped', reason: 'stopping' }])
})

t.test('a stream that is dropped frees its connection even if the last event is not read', async (t) => {
  const { app, keys, revoke } = await startGuarded(t, team)
  const stalled = await openStalled(app, keys.ann)
  revoke('ann')
  await t.resolves(once(stalled, 'close'))
})

t.test('a client that stops reading is disconnected, so that its notices do not pile up', async (t) => {
  await using member = await startOneMember()
  const stalled = await openStalled(member.app)
  const hint = JSON.stringify({ tokens: Array(1000).fill(2 ** 50), sessions: [] })
  await eventually(() => {
    for (const connection of member.node.replica?.events.hints.connections ?? []) connection.sendHint(hint)
    return stalled.destroyed
  })
  t.ok(await eventually(() => member.node.replica?.notices.streams === 0))
})

t.test('near its limit on connections, a node sheds a stream, also with TLS, and rejects new ones', async (t) => {
  t.testdir()
  const ca = await authority()
  const tls = await tlsPort(writeCredentials(t, 'web', await certificate(ca, ['127.0.0.1'])), null, false)
  await using member = await startOneMember()
  const app = await serve(member.node, undefined, 10, { tls })
  const port = await listen(app)
  const openSecure = () => NoticeStream.open(t, `https://127.0.0.1:${port}`, { ca: ca.certificate })
  const stream = await openSecure()
  const others = await Promise.all(Array.from({ length: 7 }, () => open(port)))
  t.teardown(async () => {
    for (const socket of others) socket.destroy()
    await app.close()
  })
  await stream.closed
  t.same(stream.notices, [leader, { type: 'dropped', reason: 'overloaded' }])
  t.match(await (await openSecure()).problem(), { code: 'overloaded', detail: /this node has no connection to spare/ })
  const { text } = await get(app, '/metrics')
  t.match(text, /^holdfast_notice_streams_shed_total 1$/m)
  t.match(text, /^holdfast_connections_refused_total 0$/m)
})
