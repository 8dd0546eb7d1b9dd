import t from 'tap'
import { Table } from '../table.ts'
import { betweenCallsMs } from '../../../../src/lockfsm/rules/attempts.ts'

/** Creates a lock that another session holds for a day, and a session with the same TTL. */
function contended(table = new Table()): { table: Table; session: string; token: number } {
  const session = table.open(86_400_000, 'opened', 'n9')
  const { token } = table.hold({ ttlMs: 86_400_000, node: 'n9' })
  return { table, session, token }
}

t.test('a grant is delivered to every attempt of the request', async (t) => {
  const { table, session, token } = contended()
  const calls = ['n1', 'n2', 'n3'].map((node) => table.acquire({ session, requestId: 'one', waitMs: 60_000, node }))
  t.same(
    calls.map(({ result }) => result.kind),
    ['queued', 'queued', 'queued'],
  )
  table.release(token)
  for (const call of calls) t.match(table.lastResult(call), { kind: 'granted', token: token + 1, requestId: 'one' })
})

t.test('a retry of a granted request returns at once with the same token and its own validForMs', async (t) => {
  const { table } = contended()
  const first = table.hold({ lock: 'y', requestId: 'mine', ttlMs: 30_000 })
  table.at(10_000)
  const repeat = table.acquire({ lock: 'y', requestId: 'mine', ttlMs: 30_000, node: 'n2' })
  t.same(repeat.result, { ...first, validForMs: Math.floor((20_000 * 399) / 400) - 1 })
})

t.test('a ninth waiting attempt is rejected and changes nothing', async (t) => {
  const { table, session, token } = contended()
  const calls = Array.from({ length: 8 }, () => table.acquire({ session, requestId: 'one', waitMs: 1_000 }))
  const ninth = table.acquire({ session, requestId: 'one', waitMs: 9_000 })
  t.same(ninth.result, { kind: 'rejected', code: 'quota_exceeded', limit: 'attempts', max: 8 })
  table.at(1_000)
  for (const call of calls) t.match(table.lastResult(call), { code: 'wait_timeout' })
  t.same(table.queue(), [])
  table.release(token)
})

t.test('S4 any number of retries get the grant, and withdrawing the earlier attempts does not end it', async (t) => {
  for (const ttlMs of [undefined, 40_000]) {
    const { table, session, token } = contended()
    table.release(token)
    const request = { requestId: 'one', ...(ttlMs === undefined ? { session } : { ttlMs }) }
    const calls = Array.from({ length: 12 }, () => table.acquire(request))
    for (const { result } of calls) t.match(result, { kind: 'granted', token: token + 1 })
    for (const call of calls.slice(0, -1)) table.withdraw(call, 'one', ttlMs === undefined ? { session } : {})
    table.at(39_999)
    t.equal(table.holder(), token + 1)
  }
})

t.test('an attempt leaves exactly at the end of its pollMs, and the request keeps its queue position', async (t) => {
  const { table, session, token } = contended()
  const call = table.acquire({ session, requestId: 'one', waitMs: 60_000, pollMs: 5_000 })
  t.same(table.at(4_999), [])
  table.at(5_000)
  t.match(table.lastResult(call), { kind: 'stillWaiting', position: 1 })
  t.same(table.queue(), ['one'])
  table.release(token)
  t.same(table.results(call).length, 2, 'it has had its answer, so it is not told of the grant')
  t.match(table.acquire({ session, requestId: 'one', waitMs: 60_000 }).result, { kind: 'granted' })
})

t.test('if the wait and the poll time out together, the result is wait_timeout', async (t) => {
  for (const at of [5_000, 7_000]) {
    const { table, session } = contended()
    const call = table.acquire({ session, waitMs: 5_000, pollMs: 5_000 })
    const sessionless = table.acquire({ waitMs: 5_000 })
    table.at(at)
    t.match(table.lastResult(call), { code: 'wait_timeout' })
    t.match(table.lastResult(sessionless), { code: 'wait_timeout' })
  }
})

t.test('without a session each call keeps its own pollMs, even if a later one extends the wait', async (t) => {
  const { table } = contended()
  const short = table.acquire({ requestId: 'one', waitMs: 1_000, pollMs: 1_000 })
  const long = table.acquire({ requestId: 'one', waitMs: 3_000, pollMs: 3_000 })
  table.at(1_000)
  t.same([table.lastResult(short).kind, table.lastResult(long).kind], ['stillWaiting', 'queued'])
  table.at(3_000)
  t.match(table.lastResult(long), { code: 'wait_timeout' })
})

t.test(
  'before cluster version 2 without a session each call keeps its own waitMs, even if a later one extends the wait',
  async (t) => {
    const { table } = contended(new Table({ version: 1 }))
    const short = table.acquire({ requestId: 'one', waitMs: 1_000, pollMs: 50_000 })
    const long = table.acquire({ requestId: 'one', waitMs: 3_000, pollMs: 0 })
    table.at(1_000)
    t.same(table.lastResult(short), { kind: 'detached', requestId: 'one' })
    table.at(2_999)
    t.equal(table.lastResult(long).kind, 'queued')
    table.at(3_000)
    t.match(table.lastResult(long), { code: 'wait_timeout' })
  },
)

t.test('a wait ends at the latest deadline of its attempts', async (t) => {
  const { table, session } = contended()
  table.acquire({ session, requestId: 'one', waitMs: 9_000 })
  table.at(1_000)
  table.acquire({ session, requestId: 'one', waitMs: 1_000 })
  table.at(8_999)
  t.same(table.queue(), ['one'])
  table.at(9_000)
  t.same(table.queue(), [])
})

t.test('a retry that does not wait returns at once, but restarts the reclaim timer', async (t) => {
  const { table } = contended()
  const first = table.acquire({ requestId: 'one', waitMs: 50_000 })
  table.withdraw(first, 'one')
  table.at(1_500)
  t.match(table.acquire({ requestId: 'one', pollMs: 0 }).result, { kind: 'stillWaiting', requestId: 'one' })
  table.at(1_499 + betweenCallsMs(table.state))
  t.same(table.queue(), ['one'])
  table.at(1_500 + betweenCallsMs(table.state))
  t.same(table.queue(), [])
})

t.test(
  'before cluster version 2 a retry that does not wait returns at once, but restarts the reclaim timer',
  async (t) => {
    const { table } = contended(new Table({ version: 1 }))
    const first = table.acquire({ requestId: 'one', waitMs: 50_000 })
    table.withdraw(first, 'one')
    table.at(1_500)
    t.same(table.acquire({ requestId: 'one', waitMs: 0 }).result, { kind: 'detached', requestId: 'one' })
    table.at(3_499)
    t.same(table.queue(), ['one'])
    table.at(3_500)
    t.same(table.queue(), [])
  },
)

t.test('with a session, a retry that does not wait for the lock still uses its pollMs', async (t) => {
  const { table, session } = contended()
  table.acquire({ session, requestId: 'one', waitMs: 50_000 })
  const repeat = table.acquire({ session, requestId: 'one', waitMs: 0, pollMs: 2_000 })
  t.equal(repeat.result.kind, 'queued')
  table.at(2_000)
  t.match(table.lastResult(repeat), { kind: 'stillWaiting' })
})

t.test('an acquire with a session and a pollMs of 0 is queued and returns at once', async (t) => {
  const { table, session } = contended()
  t.match(table.acquire({ session, requestId: 'one', waitMs: 50_000, pollMs: 0 }).result, {
    kind: 'stillWaiting',
    position: 1,
  })
  t.same(table.queue(), ['one'])
})

t.test(
  'nodeLost removes the attempts of that epoch and older ones from waiters, and emits their results',
  async (t) => {
    const { table, session } = contended()
    const withSession = table.acquire({ session, requestId: 'kept', waitMs: 50_000, node: 'n2' })
    const without = table.acquire({ requestId: 'lost', waitMs: 50_000, node: 'n2' })
    const other = table.acquire({ requestId: 'other', waitMs: 50_000, node: 'n3' })
    table.nodeLost('n2', 1)
    t.same(table.lastResult(withSession), { kind: 'detached', requestId: 'kept' })
    t.same(table.lastResult(without), { kind: 'detached', requestId: 'lost' })
    t.equal(table.lastResult(other).kind, 'queued')
    table.at(2_000)
    t.same(table.queue(), ['kept', 'other'])
  },
)

t.test('B104 a nodeLost for an earlier epoch does not affect a later one', async (t) => {
  const { table } = contended()
  table.acquire({ node: 'n2', lock: 'z' })
  table.restart('n2')
  const call = table.acquire({ requestId: 'new-life', waitMs: 50_000, node: 'n2' })
  table.nodeLost('n2', 1)
  t.equal(table.lastResult(call).kind, 'queued')
  table.at(10_000)
  t.same(table.queue(), ['new-life'])
})

t.test('B104 a nodeLost that is applied late removes nothing that its node sent after it was made', async (t) => {
  const { table } = contended()
  const before = table.acquire({ requestId: 'before', waitMs: 50_000, node: 'n2' })
  const after = table.acquire({ requestId: 'after', waitMs: 50_000, node: 'n2' })
  table.nodeLost('n2', 1, { number: before.commandId.number })
  t.equal(table.lastResult(before).kind, 'detached')
  t.equal(table.lastResult(after).kind, 'queued')
  table.at(10_000)
  t.same(table.queue(), ['after'])
})

t.test('nodeLost removes the attempts of earlier epochs, whatever their numbers', async (t) => {
  const { table } = contended()
  // The nodeLost names an epoch from which no command has been applied yet.
  table.acquire({ lock: 'z', node: 'n2' })
  const call = table.acquire({ requestId: 'old-life', waitMs: 50_000, node: 'n2' })
  table.nodeLost('n2', 2, { number: 1 })
  t.equal(table.lastResult(call).kind, 'detached')
})

t.test('a lost node keeps the grants that it was given', async (t) => {
  const { table } = contended()
  const held = table.hold({ lock: 'y', ttlMs: 60_000, node: 'n2' })
  table.nodeLost('n2', 1)
  table.restart('n2')
  table.send({ kind: 'nodeStarted' }, 'n2')
  table.at(59_999)
  t.equal(table.holder('y'), held.token)
})

t.test(
  'an unattended sessionless waiter is reclaimed 2 s after its last attempt, and leaves no tombstone',
  async (t) => {
    const { table, token } = contended()
    const call = table.acquire({ requestId: 'one', waitMs: 50_000 })
    table.at(1_000)
    table.withdraw(call, 'one')
    table.at(2_999)
    t.same(table.queue(), ['one'])
    table.at(3_000)
    t.same(table.queue(), [])
    table.release(token)
    t.equal(table.acquire({ requestId: 'one' }).result.kind, 'granted')
    t.equal(table.results(call).length, 1, 'a withdrawn attempt is not answered')
  },
)

t.test('without a session, a grant ends as unclaimed 2 s after its last attempt was withdrawn', async (t) => {
  const { table } = contended()
  const call = table.acquire({ lock: 'y', requestId: 'one', ttlMs: 60_000 })
  table.withdraw(call, 'one')
  table.at(1_999)
  t.not(table.holder('y'), null)
  table.at(2_000)
  t.equal(table.holder('y'), null)
  t.match(table.acquire({ lock: 'y', requestId: 'one', ttlMs: 60_000 }).result, {
    code: 'already_released',
    endedBy: 'unclaimed',
  })
})

t.test('a grant made within those 2 s does not restart the reclaim timer', async (t) => {
  const { table, token } = contended()
  const call = table.acquire({ requestId: 'one', waitMs: 50_000 })
  table.withdraw(call, 'one')
  table.at(1_500)
  table.release(token)
  t.equal(table.holder(), token + 1)
  table.at(2_000)
  t.equal(table.holder(), null)
})

t.test('with a session, an unattended waiter stays queued, and its grant is kept for 30 s', async (t) => {
  const { table, session, token } = contended()
  const call = table.acquire({ session, requestId: 'one', waitMs: 86_400_000 })
  table.withdraw(call, 'one', { session })
  table.at(1_000_000)
  t.same(table.queue(), ['one'])
  table.release(token)
  table.at(1_029_999)
  t.equal(table.holder(), token + 1)
  table.at(1_030_000)
  t.equal(table.holder(), null)
  t.match(table.acquire({ session, requestId: 'one' }).result, {
    code: 'already_released',
    endedBy: 'unclaimed',
    token: token + 1,
  })
})

t.test('a retry within the 30 s fetches the grant and keeps it', async (t) => {
  const { table, session, token } = contended()
  const call = table.acquire({ session, requestId: 'one', waitMs: 86_400_000 })
  table.withdraw(call, 'one', { session })
  table.release(token)
  table.at(29_999)
  t.match(table.acquire({ session, requestId: 'one', node: 'n2' }).result, { kind: 'granted', token: token + 1 })
  table.at(1_000_000)
  t.equal(table.holder(), token + 1)
})

t.test('a withdrawal that names another epoch, number, node or request has no effect', async (t) => {
  const { table, session } = contended()
  const call = table.acquire({ session, lock: 'y', requestId: 'one', node: 'n1' })
  const { commandId, result } = call
  table.withdraw({ commandId: { ...commandId, number: commandId.number + 7 }, result }, 'one', { session })
  table.withdraw(call, 'two', { session })
  table.withdraw(call, 'one')
  table.withdraw(call, 'one', { session: 's-999' })
  table.withdraw(call, 'one', { of: 'openSession' })
  const otherNode = table.acquire({ node: 'n2', lock: 'z', requestId: 'other' })
  table.withdraw({ ...otherNode, commandId: { ...otherNode.commandId, number: commandId.number } }, 'one', { session })
  table.restart('n1')
  table.withdraw(call, 'one', { session })
  table.at(1_000_000)
  t.not(table.holder('y'), null)
})

t.test('a grant that was renewed by token is claimed, so it is never reclaimed', async (t) => {
  const { table } = contended()
  const call = table.acquire({ lock: 'y', requestId: 'one', ttlMs: 60_000 })
  const token = table.holder('y') ?? 0
  t.equal(table.renewGrant(token, { lock: 'y' }).kind, 'grantRenewed')
  table.withdraw(call, 'one')
  table.at(59_999)
  t.equal(table.holder('y'), token)
})
