// Tests the roles of the operations, and the priority and identity with which their commands reach the node (L5).
import t from 'tap'
import type { Test } from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { identityOf } from '../../../src/node/commands/submission.ts'
import type { CommandWindow, Keys } from '../../../src/service/redis/key-transaction.ts'
import * as operations from '../../../src/service/operations/index.ts'
import { acquire, release, startKeyCluster, valueOf } from './redis-key-cluster.ts'

const window: CommandWindow = {
  timeLeftMs: () => 1000,
  covers: () => true,
  refresh: (then) => then(),
  wrote: (_, then) => then(),
}
const asAnn = { as: 'ann', window }

/** Ann holds the keys `a` and `b`. `takeCalls` describes the commands that were submitted since it was last called. */
async function start(t: Test) {
  const cluster = await startKeyCluster(t, { identities: { ann: { hold: ['*'] }, bob: { hold: ['*'] } } })
  const { replica, transact } = cluster.leader
  for (const name of ['a', 'b']) await transact(acquire(name, 'v'), asAnn)
  const calls = t.capture(replica, 'call', replica.call)
  const takeCalls = (): string[] =>
    calls().map(({ args: [call] }) => `${call.command.kind} ${call.priority ?? 'ordinary'} ${identityOf(call)}`)
  return { ...cluster, ...cluster.leader, takeCalls }
}

/** Adds to the remaining TTL, as redis-py does. */
const extend = (keys: Keys): boolean => keys.expire('a', (keys.ttlMs('a') ?? 0) + 1000)

t.test('L5 these operations have a role, and all others are ordinary', async (t) => {
  const namesByRole: Record<string, string[]> = {}
  for (const { role, name } of Object.values(operations)) if (role !== undefined) (namesByRole[role] ??= []).push(name)
  t.same(namesByRole, {
    renewal: ['heartbeat', 'renewLock', 'renewSession', 'renewSessions'],
    release: ['closeSession', 'releaseLock', 'releaseLocks'],
    cancellation: ['cancelRequest'],
    grantUpdate: ['confirmRun', 'downgradeLock'],
    holderRead: ['readSessionTokens'],
    probe: ['health', 'readiness'],
  })
})

t.test('L5 a command has the priority of its operation', async (t) => {
  const { native, until, takeCalls } = await start(t)
  const { token } = await until(native(operations.acquireLock, 'x', {}, 'ann'))
  await until(native(operations.renewLock, 'x', { token }, 'ann'))
  await until(native(operations.releaseLock, 'x', { token }, 'ann'))
  t.same(takeCalls(), ['acquire ordinary ann', 'renewGrant renewal ann', 'release release ann'])
})

t.test('L5 the entry that dates a TTL has the priority and the identity of its transaction', async (t) => {
  const { transact, takeCalls } = await start(t)
  await transact(extend, asAnn)
  t.same(takeCalls(), ['changeLocks renewal ann', 'changeLocks renewal ann'])
  await transact((keys) => extend(keys) && release('b', 'v')(keys), asAnn)
  t.same(takeCalls(), ['changeLocks release ann', 'changeLocks release ann'])
  await transact((keys) => extend(keys) && acquire('c', 'v')(keys), asAnn)
  t.same(takeCalls(), ['changeLocks ordinary ann', 'changeLocks ordinary ann'])
  await transact((keys) => keys.ttlMs('a'), asAnn)
  t.same(takeCalls(), ['changeLocks ordinary ann'])
})

t.test('an extension that turns into a read still waits for the writes that its entry has overtaken', async (t) => {
  const { transact, takeCalls } = await start(t)
  let runs = 0
  await transact((keys) => (++runs === 1 ? extend(keys) : keys.get('b')), asAnn)
  t.same(takeCalls(), ['changeLocks renewal ann', 'withdraw ordinary ann'])
})

t.test('L5 an extension does not wait for the reruns of other transactions', async (t) => {
  const { transact, replica } = await start(t)
  assert(replica.redis !== null, 'the node serves Redis keys')
  t.capture(replica.redis.reruns, 'add', () => {})
  t.equal(await transact(extend, asAnn), true)
})

t.test('L5 Redis reads share a log barrier only with the reads of their own identity', async (t) => {
  const { begin, until, takeCalls } = await start(t)
  await until(Promise.all(['ann', 'bob', 'ann'].map((as) => begin(valueOf('a'), { as, window }).result)))
  t.same(takeCalls(), ['withdraw ordinary ann', 'withdraw ordinary bob'])
})

t.test('without access control, a log barrier has no identity, like the writes that it must follow', async (t) => {
  const { replica, transact } = (await startKeyCluster(t)).leader
  const calls = t.capture(replica, 'call', replica.call)
  await transact(acquire('a', 'v'), { window })
  await transact(valueOf('a'), { window })
  t.strictSame(
    calls().map(({ args: [call] }) => identityOf(call)),
    [undefined, undefined],
  )
})

t.test('a Redis read whose log barrier finds the node overloaded says so', async (t) => {
  const { transact, replica } = await start(t)
  replica.calls.upkeep = Infinity
  t.match(await transact(valueOf('a'), asAnn), { code: 'overloaded', detail: /too many calls/ })
})
