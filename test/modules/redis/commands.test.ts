// The commands of the Redis port, where they differ from Redis or meet the rest of Holdfast. differential.process.test.ts
// compares everything else with a real Redis.
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { noCredential } from '../../../src/access/access.ts'
import { assert } from '../../../src/base/assert.ts'
import type { CallRequest } from '../../../src/node/calls/calls.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { Keyring } from '../../../src/testing/keyring.ts'
import { redisLimits } from '../../../src/redis/protocol/limits.ts'
import { keyServiceOf } from '../../support/key-service.ts'
import { startRedis } from './in-process.ts'
import { frame } from './resp.ts'

const { app, open } = await startRedis(t)
const anonymous = { credential: noCredential, address: null }
const inspect = async (lock: string) => (await app.inject({ url: `/v1/locks/${encodeURIComponent(lock)}` })).json()
const acquire = (lock: string) => app.inject({ method: 'POST', url: `/v1/locks/${lock}/acquire`, payload: {} })

t.test('outside a script, only a conditional SET creates a key', async (t) => {
  const client = await open()
  for (const words of [
    ['SET', 'c', 'v'],
    ['SET', 'c', 'v', 'EX', 9],
    ['SETEX', 'c', 9, 'v'],
    ['MSET', 'c', 'v'],
  ])
    t.match(await client.send(...words), /^-ERR .* is allowed only in scripts.*docs\/reference\/redis\.md$/)
  await client.send('MULTI')
  t.match(await client.send('SET', 'c', 'v'), /only in scripts/)
  t.match(await client.send('EXEC'), /^-EXECABORT/)
  t.equal(await client.send('EXISTS', 'c'), ':0')
  t.equal(await client.send('EVAL', 'return redis.call("set", KEYS[1], "v")', 1, 'c'), '+OK')
})

t.test('an unsupported command is named in its error, and the connection stays usable', async (t) => {
  const client = await open()
  for (const name of ['HSET', 'INCR', 'TIME', 'PUBLISH', 'KEYS', 'PERSIST', 'constructor'])
    t.match(await client.send(name, 'k'), new RegExp(`^-ERR unknown command '${name}'.*docs/reference/redis\\.md$`))
  t.match(await client.send('EVAL', 'return redis.call("time")', 0), /^-ERR unknown command 'time'.* in scripts/)
  t.match(await client.send('SET', 'k', 'v', 'NX', 'PXAT', 1), /^-ERR PXAT is not supported/)
  t.match(await client.send('a\r\n+OK'), /^-ERR unknown command 'a\?\?\+OK'/, 'input cannot forge a reply')
  t.equal(await client.send('PING'), '+PONG')
})

t.test('Redis clients and native clients exclude each other, and share one sequence of tokens', async (t) => {
  const client = await open()
  const { token } = (await acquire('native')).json()
  t.equal(await client.send('SET', 'native', 'v', 'NX'), '$-1')
  t.equal(await client.send('DEL', 'native'), ':0')
  t.match(await client.send('SET', 'native', 'v', 'XX'), /^-ERR .*is not a Redis key/)
  const value = (await client.send('GET', 'native')).replace(/^\$\d+ /, '')
  t.equal(await client.send('DELIFEQ', 'native', value), ':0', 'the value that GET shows releases nothing')

  await client.send('CLIENT', 'SETNAME', 'billing-7')
  t.equal(await client.send('SET', 'key', 'v', 'NX', 'PX', 60_000), '+OK')
  t.equal((await acquire('key')).json().code, 'lock_held')
  const [holder] = (await inspect('key')).holders
  t.equal(holder.owner, 'billing-7')
  t.ok(holder.token > token)
  t.equal(await client.send('HOLDFAST.TOKEN', 'key', 'v'), `:${holder.token}`)
  t.equal(await client.send('HOLDFAST.TOKEN', 'key', 'other'), '$-1')
})

t.test('HOLDFAST.TOKEN is an error, and never nil, for a holder whose key has no token', async (t) => {
  const { send } = await open()
  const script = 'redis.call("set", KEYS[1], "v") return redis.call("holdfast.token", KEYS[1], "v")'
  t.match(await send('EVAL', script, 1, 'fenced'), /^-ERR .*has no fencing token/)
  for (const words of [['MULTI'], ['SETNX', 'fenced', 'v'], ['HOLDFAST.TOKEN', 'fenced', 'v']]) await send(...words)
  t.match(await send('EXEC'), /^-ERR .*has no fencing token/)
  t.equal(await send('SETNX', 'fenced', 'v'), ':1', 'neither has taken the lock')
  await send('SET', 'fenced', 'changed', 'XX')
  t.match(await send('HOLDFAST.TOKEN', 'fenced', 'changed'), /^-ERR .*has no fencing token/)
})

t.test('the conditional commands of newer Redis versions compare the value', async (t) => {
  const client = await open()
  t.equal(await client.send('SET', 'eq', 'a', 'IFEQ', 'a'), '$-1')
  await client.send('SET', 'eq', 'a', 'NX')
  t.equal(await client.send('SET', 'eq', 'b', 'IFEQ', 'x'), '$-1')
  t.equal(await client.send('SET', 'eq', 'b', 'IFEQ', 'a', 'GET'), '$1 a')
  t.equal(await client.send('DELEX', 'eq', 'IFEQ', 'a'), ':0')
  t.equal(await client.send('DELEX', 'eq', 'IFEQ', 'b'), ':1')
  await client.send('SET', 'eq', 'c', 'NX')
  t.same([await client.send('DELIFEQ', 'eq', 'b'), await client.send('DELIFEQ', 'eq', 'c')], [':0', ':1'])
})

t.test('XX needs an existing key, EX counts seconds, and KEEPTTL keeps the deadline', async (t) => {
  const client = await open()
  t.same([await client.send('SET', 'xx', 'a', 'XX'), await client.send('EXISTS', 'xx')], ['$-1', ':0'])
  await client.send('SET', 'xx', 'a', 'NX', 'EX', 9999)
  t.equal(await client.send('SET', 'xx', 'b', 'XX', 'KEEPTTL'), '+OK')
  t.match(await client.send('TTL', 'xx'), /^:9\d{3}$/)
})

t.test('MSETNX sets no key if one of them exists', async (t) => {
  const client = await open()
  await client.send('SETNX', 'taken', 'theirs')
  t.equal(await client.send('EVAL', 'return redis.call("msetnx", "spare", "mine", "taken", "mine")', 0), ':0')
  t.equal(await client.send('MGET', 'spare', 'taken'), '*2 $-1 $6 theirs')
})

t.test('EXPIRE with GT or LT compares with the remaining TTL, which is infinite for a key without one', async (t) => {
  const client = await open()
  await client.send('SETNX', 'gt', 'v')
  const replies = []
  for (const words of [
    [900, 'GT'],
    [900, 'LT'],
    [1800, 'LT'],
    [1800, 'GT'],
    [900, 'GT'],
  ])
    replies.push(await client.send('EXPIRE', 'gt', ...words))
  t.same(replies, [':0', ':1', ':0', ':1', ':0'])
})

t.test('D4: a second SET with the same value fails, unless it is in another database', async (t) => {
  const client = await open()
  t.same([await client.send('SETNX', 'd', 'v'), await client.send('SETNX', 'd', 'v')], [':1', ':0'])
  await client.send('SELECT', 3)
  t.equal(await client.send('SETNX', 'd', 'v'), ':1')
  t.equal((await inspect('db3/d')).holders.length, 1)
  t.same([await client.send('DEL', 'd'), await client.send('EXISTS', 'd')], [':1', ':0'])
  t.equal((await inspect('d')).holders.length, 1)
  t.match(await client.send('SELECT', 16), /out of range/)
})

t.test('values are binary, and keys are lock names in UTF-8', async (t) => {
  const client = await open()
  const bytes = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte))
  await client.send('EVAL', 'return redis.call("set", KEYS[1], ARGV[1])', 1, 'b\xc3\xbcro', bytes)
  client.write(frame('GET', 'b\xc3\xbcro'))
  t.equal(await client.read(), `$256\r\n${bytes}\r\n`)
  t.equal((await inspect('büro')).holders.length, 1)
  t.match(await client.send('SETNX', 'b\xfcro', 'v'), /^-INVALID key 'b\?ro' is not UTF-8/)
  for (const key of ['', 'a\0', '\xef\xbb\xbfa', 'k'.repeat(513)])
    t.match(await client.send('SETNX', key, 'v'), /^-INVALID key: must be 1 to 512 bytes/)
  t.match(await client.send('SETNX', 'large', 'v'.repeat(4097)), /^-INVALID value: must be at most 4096 bytes/)
})

t.test('a script or transaction that fails changes nothing', async (t) => {
  const client = await open()
  const set = 'redis.call("set", "half", "v") '
  for (const rest of [
    'error("no")',
    'return redis.error_reply("NO")',
    'while true do end',
    'pcall(redis.call, "get", "")',
  ])
    t.match(await client.send('EVAL', set + rest, 0), /^-/)
  await client.send('MULTI')
  await client.send('SETNX', 'half', 'v')
  await client.send('EVAL', 'error("no")', 0)
  t.match(await client.send('EXEC'), /^-ERR user_script:1: no/)
  t.equal(await client.send('EXISTS', 'half'), ':0')
})

t.test('a transaction is limited in its arguments, its bytes and its scripts', async (t) => {
  const client = await open()
  const cases = [
    { words: ['MGET', ...Array.from({ length: 511 }, () => 'k')], count: 2, limit: /1024 arguments/ },
    { words: ['SETNX', 'k', 'v'.repeat(60_000)], count: 2, limit: /131072 bytes/ },
    { words: ['EVAL', 'return 1', 0], count: 16, limit: /16 scripts/ },
  ]
  for (const { words, count, limit } of cases) {
    await client.send('MULTI')
    for (let sent = 0; sent < count; sent++) t.equal(await client.send(...words), '+QUEUED')
    t.match(await client.send(...words), limit)
    t.match(await client.send('EXEC'), /^-EXECABORT/)
  }
})

t.test('EXEC does nothing if another client has changed a watched key', async (t) => {
  const client = await open()
  const other = await open()
  await client.send('SETNX', 'w', 'mine')
  await client.send('WATCH', 'w')
  await other.send('DEL', 'w')
  await other.send('SETNX', 'w', 'mine')
  await client.send('WATCH', 'w')
  await client.send('MULTI')
  await client.send('DEL', 'w')
  t.equal(await client.send('EXEC'), '*-1')
  t.equal(await client.send('EXISTS', 'w'), ':1')
})

t.test('WATCH inside MULTI is an error that leaves the transaction intact', async (t) => {
  const { send } = await open()
  await send('MULTI')
  t.equal(await send('WATCH', 'inside'), '-ERR WATCH inside MULTI is not allowed')
  await send('SETNX', 'inside', 'mine')
  t.equal(await send('EXEC'), '*1 :1')
})

t.test('each WATCH adds to the watched keys, up to a limit', async (t) => {
  const client = await open()
  const other = await open()
  await client.send('WATCH', 'first')
  t.equal(await client.send('WATCH', ...Array.from({ length: 127 }, (_, n) => n)), '+OK')
  t.match(await client.send('WATCH', 'extra'), /at most 128 keys/)
  await other.send('SETNX', 'first', 'theirs')
  await client.send('MULTI')
  t.equal(await client.send('EXEC'), '*-1')
})

t.test('a script waits for the earlier commands of its connection on the keys that it names', async (t) => {
  const client = await open()
  const read = 'return redis.call("get", KEYS[1])'
  const write = 'redis.call("set", KEYS[1], (redis.call("get", KEYS[1]) or "") .. "x")'
  client.write(frame('EVAL', write, 1, 'piped').repeat(5) + frame('EVAL', read, 1, 'piped'))
  for (let count = 0; count < 5; count++) await client.next()
  t.equal(await client.next(), '$5 xxxxx')
})

/** Starts a node whose commands for the log pass through `intercept`. */
async function startIntercepted(t: Test, intercept: (request: CallRequest, submit: () => void) => void) {
  const redis = await startRedis(t)
  const { replica } = redis.node
  assert(replica !== null, 'the node is bootstrapped')
  const call = replica.call.bind(replica)
  replica.call = (request) => (intercept(request, () => void call(request)), () => {})
  return redis
}

t.test('D8: a write without a definite result closes the connection, and only a rejection gets a reply', async (t) => {
  let result: CommandResult = { kind: 'unknown' }
  const { node, open } = await startIntercepted(t, (request) => request.respond(result))
  const replies = async () => {
    const client = await open()
    client.write(frame('SETNX', 'k', 'v') + frame('QUIT'))
    return [await client.next(), await client.next()]
  }
  t.same(await replies(), ['closed', 'closed'])
  result = { kind: 'notDone', code: 'no_leader' }
  t.match(await replies(), [/^-TRYAGAIN/, 'closed'])
  Object.defineProperty(node, 'isLeaving', { value: true, configurable: true })
  t.same(await replies(), ['closed', 'closed'], 'during a shutdown, the client sends the command to another node')
  Reflect.deleteProperty(node, 'isLeaving')
})

t.test('an acquire that waits for its turn is dropped when its client disconnects', async (t) => {
  const requests: CallRequest[] = []
  const { service, open } = await startIntercepted(t, (request) => requests.push(request))
  const { calls } = service.quotas.pools
  const first = await open()
  const second = await open()
  for (const [index, client] of [first, second].entries()) {
    client.write(frame('SETNX', 'k', 'v'))
    while (calls.total <= index) await setImmediate()
  }
  second.socket.resetAndDestroy()
  while (service.connections.count > 1) await setImmediate()
  requests[0]?.respond({ kind: 'notDone', code: 'overloaded' })
  while (calls.total > 0 && requests.length === 1) await setImmediate()
  t.equal(requests.length, 1)
})

t.test('only a limited number of closed connections keep their waiting commands', async (t) => {
  const { service, open } = await startIntercepted(t, () => {})
  const { calls } = service.quotas.pools
  for (let count = 0; count < redisLimits.orphans + 5; count++) {
    const client = await open()
    const before = calls.total
    client.write(frame('SETNX', 'k', 'v'))
    while (calls.total === before) await setImmediate()
    client.socket.resetAndDestroy()
    while (service.connections.count > 0) await setImmediate()
  }
  t.equal(calls.total, redisLimits.orphans + 1, 'the first command was submitted, so it cannot be canceled')
})

t.test('DEL spares a key that another client created while it was in progress', async (t) => {
  let overtakes = 0
  const { node, open } = await startIntercepted(t, ({ command }, submit) => {
    const isDelete = command.kind === 'changeLocks' && command.keys[0]?.change?.kind === 'delete'
    if (isDelete && overtakes-- > 0) replaceKey(submit)
    else submit()
  })
  // Another service has its own queues, as another node would.
  const other = new Service(node, { log: createLog('n2', 'silent') })
  t.teardown(() => other.close())
  const replaceKey = (done: () => void) =>
    keyServiceOf(other).transact(
      anonymous,
      { owner: null },
      (keys) => keys.delete('k') && keys.set('k', 'theirs', 60_000),
      done,
    )
  const client = await open()
  await client.send('SETNX', 'k', 'mine')
  // The first run may have seen a stale table, so the second one determines which key is meant.
  overtakes = 2
  t.equal(await client.send('DEL', 'k'), ':0')
  overtakes = 2
  await client.send('MULTI')
  await client.send('DEL', 'k')
  t.equal(await client.send('EXEC'), '*1 :0')
})

t.test('D12: a script that this node does not know gets the exact error that clients look for', async (t) => {
  const client = await open()
  const sha = (await client.send('SCRIPT', 'LOAD', 'return 7')).slice(4)
  t.equal(await client.send('EVALSHA', sha.toUpperCase(), 0), ':7')
  await client.send('SCRIPT', 'FLUSH')
  t.equal(await client.send('EVALSHA', sha, 0), '-NOSCRIPT No matching script. Please use EVAL.')
})

t.test('HELLO chooses the protocol, and a RESP2 subscriber only listens', async (t) => {
  const client = await open()
  t.match(await client.send('HELLO', 4), /^-NOPROTO/)
  t.equal(await client.send('SUBSCRIBE', 'a'), '*3 $9 subscribe $1 a :1')
  t.equal(await client.send('PING'), '*2 $4 pong $0')
  t.match(await client.send('GET', 'k'), /while the connection has subscriptions/)
  t.equal(await client.send('UNSUBSCRIBE'), '*3 $11 unsubscribe $1 a :0')
  t.match(
    await client.send('HELLO', 3, 'AUTH', 'user', 'unchecked', 'SETNAME', 'me'),
    /^%7 .*proto :3 .*role \$6 master/,
  )
  t.equal(await client.send('CLIENT', 'GETNAME'), '$2 me')
  t.equal(await client.send('SUBSCRIBE', 'a'), '>3 $9 subscribe $1 a :1')
  t.equal(await client.send('GET', 'free'), '_')
  t.match(await client.send('SUBSCRIBE', ...Array.from({ length: 64 }, (_, n) => n)), /^-ERR .* 64 subscriptions/)
})

t.test('INFO returns the sections that the client asks for', async (t) => {
  const { send } = await open()
  const titles = async (...names: string[]) => (await send('INFO', ...names)).match(/(?<=# )\w+/g) ?? []
  t.same(await titles('cluster', 'SERVER'), ['Server', 'Cluster'])
  t.equal(await send('INFO', 'keyspace'), '$0')
  for (const names of [[], ['default'], ['all'], ['everything']])
    t.same(await titles(...names), ['Server', 'Persistence', 'Replication', 'Cluster'])
})

t.test('a sentinel reports the role of the master, by which Spring Data Redis recognizes it', async (t) => {
  const { node, port, openSentinel } = await startRedis(t)
  Object.assign(node.setup, { redisAddresses: { redis: { host: '127.0.0.1', port }, sentinel: null } })
  t.match(await (await openSentinel()).send('SENTINEL', 'master', 'holdfast'), /role-reported \$6 master/)
})

t.test('with a flag, keys need a TTL by the end of their script', async (t) => {
  const client = await (await startRedis(t, { requiresKeyTtl: true })).open()
  t.match(await client.send('SETNX', 'k', 'v'), /^-INVALID ttl: is required/)
  t.equal(await client.send('EVAL', 'redis.call("msetnx", "k", "v") return redis.call("expire", "k", 9)', 0), ':1')
})

t.test('a script removes a TTL with PERSIST, unless the node requires one', async (t) => {
  const persist = ['EVAL', 'return redis.call("persist", KEYS[1])', 1, 'persisted']
  const { send } = await open()
  t.equal(await send(...persist), ':0', 'the key is missing')
  await send('SET', 'persisted', 'v', 'NX', 'EX', 600)
  t.same([await send(...persist), await send('TTL', 'persisted')], [':1', ':-1'])
  t.equal(await send(...persist), ':0', 'the key has no TTL')

  const strict = await (await startRedis(t, { requiresKeyTtl: true })).open()
  await strict.send('SET', 'persisted', 'v', 'NX', 'EX', 600)
  t.match(await strict.send(...persist), /^-INVALID ttl: is required/)
  t.not(await strict.send('TTL', 'persisted'), ':-1')
})

t.test('an invalid write has its own error code in scripts and transactions too', async (t) => {
  const { send } = await open()
  for (const key of ['line\nbreak', 'b\xfcro']) {
    t.match(await send('EVAL', 'return redis.call("setnx", KEYS[1], "v")', 1, key), /^-INVALID key/)
    await send('MULTI')
    await send('SETNX', key, 'v')
    t.match(await send('EXEC'), /^-INVALID key/)
  }
  t.match(await send('SET', 'eternal', 'v', 'NX', 'EX', 2 ** 40), /^-INVALID ttl/)
})

t.test('D13: the password is an access key, whose permissions cover every key that a script touches', async (t) => {
  const keyring = new Keyring({ billing: { hold: ['billing:*'] } }, Date.now)
  const audited: string[] = []
  const redis = await startRedis(t, { access: keyring.access, audit: (line) => void audited.push(line) })
  const client = await redis.open()
  for (const words of [['PING'], ['HELLO', 3], ['EVAL', 'return 1', 0], ['SCRIPT', 'FLUSH'], ['SUBSCRIBE', 'a']])
    t.match(await client.send(...words), /^-NOAUTH/)
  for (const password of ['wrong', '', 'a\nb'])
    t.match(await client.send('AUTH', password), /^-WRONGPASS(?!.*Authorization)/)
  t.match(JSON.parse(audited[0] ?? ''), { act: 'redisLogin', outcome: 'unauthenticated', address: '127.0.0.1' })

  t.equal(await client.send('AUTH', 'default', `${keyring.keyOf('billing')}\r\n`), '+OK', 'as read from a key file')
  t.equal(await client.send('SETNX', 'billing:1', 'v'), ':1')
  t.match(await client.send('SETNX', 'shipping:1', 'v'), /^-NOPERM .*billing may not read "shipping:1"/)
  t.match(await client.send('EVAL', 'return redis.pcall("get", "shipping:1")', 1, 'billing:1'), /^-NOPERM/)

  keyring.revoke('billing')
  t.equal(await client.send('DELIFEQ', 'billing:1', 'v'), ':1', 'a revoked key can still release')
  t.match(await client.send('SETNX', 'billing:1', 'v'), /^-NOAUTH .*was revoked/)
  t.equal(await client.next(), 'closed')
})
