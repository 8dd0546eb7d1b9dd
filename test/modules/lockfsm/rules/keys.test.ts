// Tests `changeLocks`: conditions, atomicity, deadlines, and how keys meet the other rules of the lock table.
import t from 'tap'
import { asClusterTime, asTerm, asToken } from '../../../../src/base/ids.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import { keyTtlMaxMs } from '../../../../src/lockfsm/rules/keys.ts'
import { leaseForMs, validForMs } from '../../../../src/lockfsm/rules/results.ts'
import type { Command, KeyChange, KeyState, KeyStep } from '../../../../src/lockfsm/state/command.ts'
import { usedBytes } from '../../../../src/lockfsm/state/usage.ts'
import { heldForMs, readKey } from '../../../../src/lockfsm/views/keys.ts'
import { fc } from '../../../support/fast-check.ts'
import { lockNamed, sortedRecords, Table } from '../table.ts'

const create = (ttlMs: number | null = 5000, value = 'mine'): KeyChange => ({ kind: 'create', value, ttlMs })
const update = (ttlMs: number | null | 'keep', value: string | null = null): KeyChange => ({
  kind: 'update',
  value,
  ttlMs,
})
const remove: KeyChange = { kind: 'delete' }
const done = { kind: 'done' }
const conflict = { kind: 'rejected', code: 'conflict' }
const x = lockNamed('x')

class KeyTable extends Table {
  /** A step that expects the lock's current state, unless another is given. */
  step(name: string, change: KeyChange | null, expected: KeyState = keyStateOf(this.state, lockNamed(name))): KeyStep {
    return { lock: lockNamed(name), expected, change }
  }

  command(...keys: readonly KeyStep[]): Command {
    return { kind: 'changeLocks', keys, owner: null, submittedAt: this.state.time }
  }

  commit(...keys: readonly KeyStep[]) {
    return this.send(this.command(...keys)).result
  }

  change(change: KeyChange, name = 'x') {
    return this.commit(this.step(name, change))
  }

  revoke() {
    return this.send({ kind: 'revokeLock', lock: x, token: null, reason: null, mayRevokeAnySession: true }).result
  }
}

t.test('H83 a command with a validity takes effect only in its term and up to its time', async (t) => {
  const resultAt = (term: number, time: number) => {
    const table = new KeyTable()
    const validity = { term: asTerm(3), until: asClusterTime(table.state.time + 1000) }
    const commands = [table.numbered(Object.assign(table.command(table.step('x', create())), { validity }), 'n1')]
    return apply(table.state, { term: asTerm(term), time: asClusterTime(table.state.time + time), commands })[0]?.result
  }
  const tooOld = { kind: 'rejected', code: 'too_old' }
  t.same([resultAt(3, 1000), resultAt(3, 1001), resultAt(4, 0)], [done, tooOld, tooOld])
})

t.test('S1 a command changes nothing unless every lock is in its expected state', async (t) => {
  const table = new KeyTable()
  table.change(create())
  const stale = table.step('x', null)
  table.change(update('keep'))
  table.hold({ lock: 'native' })
  const failing = [
    stale,
    table.step('x', create(), 'free'),
    table.step('x', null, 'native'),
    table.step('x', remove, { token: asToken(2), revision: 1 }),
    table.step('native', remove, { token: asToken(2), revision: 0 }),
    table.step('native', create(), 'free'),
    table.step('native', remove),
    table.step('free', update(1)),
    table.step('new', create()),
  ]
  for (const step of failing) t.same(table.commit(table.step('new', create()), step), conflict, JSON.stringify(step))
  t.same([table.holder('new'), table.holder('x'), table.holder('native')], [null, 1, 2])
  t.same(table.commit(table.step('new', create()), table.step('x', remove), table.step('native', null)), done)
  t.same([table.holder('new'), table.holder('x')], [3, null])
})

t.test('S2 an update keeps the token of a key, and a key that is created again gets a new one', async (t) => {
  const table = new KeyTable()
  table.change(create())
  table.change(update(9000, 'mine'))
  t.match(readKey(table.state, x), { state: { token: 1, revision: 1 }, key: { isOverwritten: false } })
  table.change(update('keep', 'other'))
  t.match(readKey(table.state, x), { state: { token: 1, revision: 2 }, key: { value: 'other', isOverwritten: true } })
  table.change(create())
  t.match(readKey(table.state, x), { state: { token: 2, revision: 0 }, key: { isOverwritten: false } })
  t.match(table.state.events, [
    { type: 'released', token: 1 },
    { type: 'granted', token: 2 },
  ])
})

t.test('S5 the lease of a key is the shortest one that is valid for its whole TTL', async (t) => {
  const validFor = (leaseMs: number) => validForMs({ deadline: asClusterTime(leaseMs), carriedAt: asClusterTime(0) })
  const anyTtl = fc.oneof(fc.integer({ min: 1, max: 2000 }), fc.integer({ min: 1, max: keyTtlMaxMs }))
  await fc.assert(
    fc.property(anyTtl, (ttlMs) => validFor(leaseForMs(ttlMs)) === ttlMs && validFor(leaseForMs(ttlMs) - 1) < ttlMs),
  )
  const table = new KeyTable()
  table.change(create(399_000))
  table.at(400_001)
  t.equal(table.holder(), 1)
  table.at(400_002)
  t.equal(table.holder(), null)
})

t.test('the deadline of a key moves in both directions, and a key without one needs no entries', async (t) => {
  const table = new KeyTable()
  table.change(create(keyTtlMaxMs))
  t.equal(heldForMs(table.state, x), keyTtlMaxMs)
  table.change(update(1))
  table.change(update('keep', 'other'))
  t.same([heldForMs(table.state, x), table.state.events], [1, []])
  table.change(update(null))
  t.match(table.state.events, [{ type: 'changed', expiresInMs: Infinity }])
  t.equal(nextDeadline(table.state), null)
  table.at(1e12)
  t.equal(table.holder(), 1)
})

t.test('H15 a command that was delayed for more than 20 s creates no key', async (t) => {
  const table = new KeyTable()
  const late = table.command(table.step('x', create()))
  table.at(20_001)
  t.match(table.send(late).result, { code: 'too_old' })
})

t.test('a key outlives the process and the node that created it', async (t) => {
  const table = new KeyTable()
  table.change(create(60_000))
  table.restart('n1')
  table.send({ kind: 'nodeStarted' })
  table.nodeLost('n1', 2, { by: 'n2' })
  table.at(60_000)
  t.equal(table.holder(), 1)
})

t.test('L2 queues are served after all changes, so a multi-lock waiter finds its locks free together', async (t) => {
  const table = new KeyTable()
  table.commit(table.step('x', create()), table.step('y', create()))
  const both = table.acquire({ lock: 'x', others: ['y'], waitMs: 1000 })
  table.acquire({ lock: 'x', waitMs: 1000 })
  table.commit(table.step('x', remove), table.step('y', remove))
  t.match(table.lastResult(both), { kind: 'granted' })
  t.equal(keyStateOf(table.state, x), 'native')
})

t.test('a multi-lock waiter does not reserve its free locks against keys', async (t) => {
  const table = new KeyTable()
  table.hold({ lock: 'y' })
  table.acquire({ lock: 'x', others: ['y'], waitMs: 1000 })
  t.same(table.change(create()), done)
})

t.test(
  'during a backlog, an expired holder neither blocks a key nor loses its queue or lock delay to one',
  async (t) => {
    const table = new KeyTable({ phaseWorkMax: 1 })
    for (let count = 0; count < 20; count++) table.hold({ lock: `first ${count}`, ttlMs: 1000 })
    table.hold({ lock: 'plain', ttlMs: 1001 })
    table.hold({ lock: 'delayed', ttlMs: 1001, lockDelayMs: 5000 })
    table.hold({ lock: 'awaited', ttlMs: 1001 })
    table.acquire({ lock: 'awaited', waitMs: 9000 })
    table.change(create(1000))
    const expired = table.step('x', update(5000))
    table.at(2000)
    t.same(table.commit(expired), conflict)
    t.same(table.change(create(), 'plain'), done)
    for (const name of ['awaited', 'delayed']) {
      const step = table.step(name, create())
      t.match([table.commit(step), table.commit(step)], [{ code: 'deferred' }, conflict], name)
    }
  },
)

t.test('a revoked key can be shortened and deleted, but not extended or created again', async (t) => {
  const table = new KeyTable()
  table.change(create(5000))
  t.match(table.revoke(), { revoked: 1, endsInMs: leaseForMs(5000) })
  table.at(1000)
  for (const change of [update(5000), update(null), create(1)])
    t.match(table.commit(table.step('y', create()), table.step('x', change)), { endedBy: 'revoked' })
  t.equal(table.holder('y'), null)
  t.same(table.change(update(2000, 'other')), done)
  t.match(table.change(update(3000)), { endedBy: 'revoked' })
  t.same(table.change(remove), done)
})

t.test('a token releases a key, but no other native command changes it', async (t) => {
  const table = new KeyTable()
  table.change(create(null))
  const proclaimed = table.send({ kind: 'proclaim', lock: x, token: asToken(1), metadata: '{}', revision: null }).result
  for (const result of [table.renewGrant(1, { ttlMs: 1000 }), table.downgrade(1), proclaimed])
    t.same(result, { kind: 'rejected', code: 'redis_key', token: 1 })
  t.match(table.revoke(), { code: 'redis_key', neverExpires: true })
  t.match(table.release(1), { kind: 'released' })
})

t.test("another identity's key is rejected as not owned only if the command would otherwise apply", async (t) => {
  const table = new KeyTable()
  table.as('ann').change(create())
  table.as('bob')
  for (const change of [remove, update(1), create()]) t.match(table.change(change), { code: 'not_owner' })
  t.same(table.commit(table.step('x', remove), table.step('y', null, 'native')), conflict)
  t.same(table.commit(table.step('x', null), table.step('y', create())), done)
  t.match(table.as('bob', { mayOperate: true }).change(update(1000)), { kind: 'done', ownedBy: 'ann' })
  t.equal(readKey(table.state, x).identity, 'ann')
})

t.test('a full table rejects new keys and longer values, but no renewal or deletion', async (t) => {
  const table = new KeyTable({ sessionlessMax: 2 })
  const empty = usedBytes(table.state)
  const long = 'v'.repeat(4096)
  t.match(table.commit(...['x', 'y', 'z'].map((name) => table.step(name, create()))), { limit: 'sessionless' })
  table.change(create(5000, long))
  t.ok(usedBytes(table.state) > empty + long.length)
  table.change(update('keep', 'short'))
  table.send({ kind: 'nodeCapacity', memoryBytes: usedBytes(table.state), shortage: null })
  t.match([table.change(create(), 'y'), table.change(update('keep', long))], [{ limit: 'memory' }, { limit: 'memory' }])
  t.same([table.change(update(9000, 'other')), table.change(remove)], [done, done])
})

t.test('S7 a checkpoint keeps the value, revision and deadline of a key', async (t) => {
  const table = new KeyTable()
  table.as('ann').commit(table.step('x', create(null, '\x00\xff')), table.step('y', create()))
  table.change(update('keep', ''), 'y')
  const views = () => [readKey(table.state, x), readKey(table.state, lockNamed('y')), sortedRecords(table.state)]
  const before = views()
  table.reload()
  t.strictSame(views(), before)
  t.equal(nextDeadline(table.state), leaseForMs(5000))
})
