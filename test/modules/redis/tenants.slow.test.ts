// What one client of the Redis port can do to the node and to the clients of other identities.
import t from 'tap'
import type { Test } from 'tap'
import { checkAccessFile } from '../../../src/access/access-file.ts'
import type { HoldfastNode } from '../../../src/node/node.ts'
import { Keyring } from '../../../src/testing/keyring.ts'
import { collectGarbage } from '../../support/collect-garbage.ts'
import { startRedis } from './in-process.ts'
import { frame } from './resp.ts'
import type { RawClient } from './in-process.ts'
import type { Word } from './resp.ts'

async function start(t: Test, clientsMax: number | null = null) {
  const keyring = new Keyring({ ann: { hold: ['ann:*'] }, bob: { hold: ['bob:*'] } }, Date.now)
  const { open } = await startRedis(t, { access: keyring.access, clientsMax })
  const logIn = async (identity: string) => {
    const client = await open()
    t.equal(await client.send('AUTH', keyring.keyOf(identity)), '+OK')
    return client
  }
  return { keyring, logIn }
}

const load = async (client: RawClient, source: string) => (await client.send('SCRIPT', 'LOAD', source)).slice(4)

const requireAccess = ({ replica }: HoldfastNode) =>
  new Promise((resolve) =>
    replica?.call({ command: { kind: 'requireAccess' }, waitMs: 0, respond: (result) => (resolve(result), true) }),
  )

// This test comes first, because the garbage of other tests would hide the growth of the heap.
t.test('the names that a client leaves behind do not retain the input that they arrived in', async (t) => {
  const heapBytes = () => (collectGarbage(), process.memoryUsage().heapUsed)
  const { open } = await startRedis(t)
  const padding = frame('UNKNOWN', 'x'.repeat(60_000))
  const commands: readonly ((name: string) => readonly Word[])[] = [
    (name) => ['WATCH', name],
    (name) => ['SUBSCRIBE', name],
    (name) => ['CLIENT', 'SETNAME', name],
  ]
  for (const command of commands) {
    const clients = await Promise.all(Array.from({ length: 64 }, open))
    for (const client of clients) await client.send('HELLO', 3)
    const before = heapBytes()
    for (const client of clients) {
      client.write(frame(...command('a-name-that-is-long-enough-to-be-a-slice')) + padding)
      await client.next()
      await client.next()
      await client.send('PING')
    }
    const grownBytes = heapBytes() - before
    t.ok(grownBytes < (clients.length * padding.length) / 2, `${command('').join(' ')}: ${grownBytes} bytes`)
  }
})

t.test('a node without its access file rejects every command, and closes the connection', async (t) => {
  const { node, open } = await startRedis(t, { failsClosed: true })
  await requireAccess(node)
  for (const words of [['PING'], ['ROLE'], ['AUTH', 'any'], ['SCRIPT', 'LOAD', 'return 1']]) {
    const client = await open()
    client.write(frame(...words) + frame('QUIT'))
    t.match(await client.next(), /^-TRYAGAIN .*has no access file/)
    t.equal(await client.next(), 'closed')
  }
})

t.test('a subscriber that has lost its access is dismissed instead of being told the next leader', async (t) => {
  const keyring = new Keyring({ ann: { hold: ['ann:*'] } }, Date.now)
  for (const access of [keyring.access, undefined]) {
    const { node, server, open } = await startRedis(t, { access, failsClosed: true })
    const client = await open()
    await client.send('AUTH', keyring.keyOf('ann'))
    t.match(await client.send('SUBSCRIBE', '+switch-master'), /subscribe/)
    if (access === undefined) await requireAccess(node)
    else access.update(checkAccessFile({ identities: {} }))
    // The leader's address changes all the time, so that the sentinel has something to announce.
    let port = 0
    Object.defineProperty(node.setup, 'redisAddresses', {
      get: () => ({ redis: { host: '127.0.0.1', port: ++port }, sentinel: null }),
    })
    await server.serveSentinel({ host: '127.0.0.1', port: 0 })
    t.match(await client.next(), access === undefined ? /^-TRYAGAIN .*no access file/ : /^-NOAUTH/)
    t.equal(await client.next(), 'closed')
  }
})

t.test('a connection beyond the quota can renew and release, and is then closed', async (t) => {
  const { logIn } = await start(t, 10)
  const first = await logIn('ann')
  t.equal(await first.send('SET', 'ann:a', 'mine', 'NX', 'PX', 60_000), '+OK')
  for (let count = 1; count < 9; count++) await logIn('ann')
  const extra = await logIn('ann')
  extra.write(frame('PEXPIRE', 'ann:a', 90_000) + frame('DELIFEQ', 'ann:a', 'mine'))
  t.same([await extra.next(), await extra.next(), await extra.next()], [':1', ':1', 'closed'])
  t.equal(await first.send('PING'), '+PONG')
})

t.test('an identity can neither flush nor evict the scripts that another one uses', async (t) => {
  const { logIn } = await start(t)
  const ann = await logIn('ann')
  const bob = await logIn('bob')
  const own = await load(ann, 'return 1')
  const shared = await load(bob, 'return 2')
  const unused = await load(bob, 'return 3')
  t.equal(await ann.send('EVALSHA', shared, 0), ':2')
  await bob.send('SCRIPT', 'FLUSH')
  t.equal(await ann.send('SCRIPT', 'EXISTS', own, shared, unused), '*3 :1 :1 :0')
  const oldest = await load(bob, 'return 4')
  for (let n = 5; n < 600; n++) await load(bob, `return ${n}`)
  t.equal(await ann.send('SCRIPT', 'EXISTS', own, shared, oldest), '*3 :1 :1 :0')
})

t.test("a revoked key cannot flush its identity's scripts, and a removed key can do nothing", async (t) => {
  const { keyring, logIn } = await start(t)
  const client = await logIn('ann')
  const sha = await load(client, 'return 1')
  keyring.revoke('ann')
  await client.send('SCRIPT', 'FLUSH')
  t.equal(await client.send('SCRIPT', 'EXISTS', sha), '*1 :1')
  keyring.access.update(checkAccessFile({ identities: {} }))
  client.write(frame('SCRIPT', 'FLUSH') + frame('QUIT'))
  t.match(await client.next(), /^-NOAUTH .*not in the access file/)
  t.equal(await client.next(), 'closed')
})

for (const mode of ['report', 'require'] as const)
  t.test(`with --access ${mode}, a command without a password is counted and audited on both ports`, async (t) => {
    const { access } = new Keyring({ ann: { hold: ['ann:*'] } }, Date.now)
    Object.assign(access, { mode })
    const audited: object[] = []
    const { open, openSentinel, service } = await startRedis(t, {
      access,
      audit: (line) => audited.push(JSON.parse(line)),
    })
    for (const client of [await open(), await openSentinel()])
      t.match(await client.send('PING'), mode === 'report' ? '+PONG' : /^-NOAUTH/)
    t.equal(service.authorizer.audit.denials, 2)
    const line = { act: 'redisLogin', outcome: 'unauthenticated', address: '127.0.0.1' }
    t.match(audited, [line, line])
  })

t.test(
  'a sentinel rejects master names that it could not announce, and keeps those of each identity apart',
  async (t) => {
    const keyring = new Keyring({ ann: { hold: ['ann:*'] }, bob: { hold: ['bob:*'] } }, Date.now)
    const { openSentinel } = await startRedis(t, { access: keyring.access })
    const ann = await openSentinel()
    const bob = await openSentinel()
    await ann.send('AUTH', keyring.keyOf('ann'))
    await bob.send('AUTH', keyring.keyOf('bob'))
    const ask = ({ send }: RawClient, name: string) => send('SENTINEL', 'get-master-addr-by-name', name)
    for (const name of ['', 'two words', 'x'.repeat(257)]) t.match(await ask(ann, name), /^-ERR No such master/)
    for (let count = 2; count < 64; count++) await ask(ann, `name-${count}`)
    t.match(await ask(ann, 'one-more'), /^-ERR No such master/)
    t.match([await ask(ann, 'name-63'), await ask(bob, 'one-more')], [/^\*/, /^\*/])
    t.equal(await bob.send('ROLE'), '*2 $8 sentinel *3 $8 holdfast $8 mymaster $8 one-more')
  },
)
