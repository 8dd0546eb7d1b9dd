import { asClusterTime, asNodeId, asProcessEpoch } from '../../../../src/base/ids.ts'
import { outcomeAfterSnapshot, validForMs } from '../../../../src/lockfsm/rules/results.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { openSession, Table } from '../table.ts'
import type { SentCommand } from '../table.ts'
import t from 'tap'
import { fc } from '../../../support/fast-check.ts'

const valid = (deadline: number, carriedAt: number): number =>
  validForMs({ deadline: asClusterTime(deadline), carriedAt: asClusterTime(carriedAt) })

t.test('H3 even with a fast store clock and a slow client clock, no grant ends before its validForMs', async (t) => {
  t.equal(valid(86_400_000, 0), 86_183_999, 'a day, less 216 s and a millisecond')
  t.equal(valid(30_000, 0), 29_924)
  const time = fc.nat(86_400_000)
  await fc.assert(
    fc.property(time, time, (a, b) => {
      const [carriedAt, deadline] = a < b ? [a, b] : [b, a]
      // Timestamps are rounded down. Cluster time may run 1/1000 fast, and the client's clock 1/1000 slow.
      const earliestEnd = (deadline - carriedAt - 1) / 1.001
      const clientsLatest = valid(deadline, carriedAt) / 0.999
      if (valid(deadline, carriedAt) > 0 && clientsLatest > earliestEnd) throw new Error(`${carriedAt} to ${deadline}`)
    }),
    { numRuns: 2_000 },
  )
})

t.test('a grant that has ended, or nearly, is valid for 0 ms, never less', async (t) => {
  for (const [deadline, carriedAt] of [
    [5, 5],
    [5, 6],
    [6, 5],
    [0, 86_400_000],
  ] as const)
    t.equal(valid(deadline, carriedAt), 0)
})

t.test('H8 validForMs is measured from the entry of each attempt, however long the request waited', async (t) => {
  const table = new Table()
  const { token } = table.hold({ ttlMs: 100_000 })
  const early = table.acquire({ requestId: 'waits', ttlMs: 30_000, waitMs: 90_000, pollMs: 90_000 })
  table.at(50_000)
  const later = table.acquire({ requestId: 'waits', ttlMs: 30_000, waitMs: 40_000, node: 'n2' })
  table.at(60_000)
  table.release(token)
  const until = 60_000 + 30_000
  t.match(table.lastResult(early), { kind: 'granted', ttlMs: 30_000, validForMs: valid(until, 0) })
  t.match(table.lastResult(later), { kind: 'granted', ttlMs: 30_000, validForMs: valid(until, 50_000) })
})

t.test('a grant of a session is valid for as long as the session is at that moment', async (t) => {
  const table = new Table()
  const session = table.open(20_000)
  table.at(5_000)
  t.match(table.acquire({ session }).result, { ttlMs: 20_000, validForMs: valid(20_000, 5_000) })
  table.renew({ session, ttlMs: 40_000 })
  t.match(table.acquire({ session, lock: 'y' }).result, { ttlMs: 40_000, validForMs: valid(45_000, 5_000) })
})

t.test('a poll that times out reports the current queue position and length', async (t) => {
  const table = new Table()
  const session = table.open(80_000_000)
  table.hold({ ttlMs: 80_000_000 })
  const calls = ['a', 'b', 'c'].map((requestId, index) =>
    table.acquire({ session, requestId, waitMs: 50_000, pollMs: 1_000 * (3 - index) }),
  )
  table.at(3_000)
  t.same(
    calls.map((call) => table.lastResult(call)),
    ['a', 'b', 'c'].map((requestId, index) => ({
      kind: 'stillWaiting',
      lock: 'x',
      session,
      requestId,
      sequence: 3 + index,
      position: index + 1,
      queueLength: 3,
    })),
  )
})

t.test('a rejection reports the holders, and the queue length without the rejected request', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: 50_000, owner: 'worker-7', metadata: '{"job":1}' })
  table.at(1_000)
  table.acquire({ waitMs: 10_000 })
  const waiting = table.acquire({ waitMs: 5_000, requestId: 'impatient' })
  const holders = [
    {
      session: null,
      owner: 'worker-7',
      mode: 'exclusive',
      token: 1,
      sequence: 1,
      heldMs: 1_000,
      expiresInMs: 49_000,
      metadata: '{"job":1}',
    },
  ]
  t.same(table.acquire({ requestId: 'try' }).result, {
    kind: 'rejected',
    code: 'lock_held',
    requestId: 'try',
    holders,
    queueLength: 2,
  })
  table.at(6_000)
  t.same(table.lastResult(waiting), {
    kind: 'rejected',
    code: 'wait_timeout',
    requestId: 'impatient',
    holders: [{ ...holders[0], heldMs: 6_000, expiresInMs: 44_000 }],
    queueLength: 1,
  })
})

/** Reconstructs the result of `sent` from the state. Undefined if its kind of command does not support that. */
function told(state: LockState, { commandId }: Pick<SentCommand, 'commandId'>, command: Command) {
  return command.kind === 'acquire' || command.kind === 'openSession'
    ? outcomeAfterSnapshot(state, commandId, command)
    : undefined
}

t.test("H19 an attempt that a grant lists gets the grant, valid from the snapshot's time", async (t) => {
  const table = new Table()
  const command = table.acquireCommand({ requestId: 'alone', ttlMs: 30_000 })
  const sent = table.send(command)
  table.at(10_000)
  t.match(told(table.state, sent, command), {
    kind: 'granted',
    requestId: 'alone',
    token: table.holder(),
    session: null,
  })
  t.match(told(table.state, sent, command), { validForMs: Math.floor((20_000 * 399) / 400) - 1 })
})

t.test('H19 an attempt that a waiter lists is queued, with or without a session', async (t) => {
  const table = new Table()
  table.hold()
  const session = table.open()
  for (const options of [
    { requestId: 'a', waitMs: 60_000 },
    { requestId: 'b', waitMs: 60_000, session },
  ]) {
    const command = table.acquireCommand(options)
    t.same(told(table.state, table.send(command), command), { kind: 'queued' })
  }
})

t.test(
  'H19 an unlisted attempt has an unknown outcome: it may have been granted and withdrawn, or never applied',
  async (t) => {
    const table = new Table()
    const command = table.acquireCommand({ requestId: 'r' })
    const sent = table.send(command)
    const { commandId } = sent
    for (const other of [
      { ...commandId, number: commandId.number + 1 },
      { ...commandId, epoch: asProcessEpoch(2) },
      { ...commandId, node: asNodeId('n2') },
    ]) {
      t.equal(told(table.state, { commandId: other }, command), null, JSON.stringify(other))
    }
    table.withdraw(sent, 'r')
    t.equal(told(table.state, sent, command), null)
  },
)

t.test(
  'H19 the outcome is unknown for a request that has ended, never existed, or whose session has ended',
  async (t) => {
    const table = new Table()
    const ended = table.acquireCommand({ requestId: 'ended' })
    const never = table.acquireCommand({ requestId: 'never' })
    const sent = table.send(ended)
    table.release(table.holder() ?? 0)
    t.equal(told(table.state, sent, ended), null)
    t.equal(told(table.state, sent, never), null)
    const session = table.open()
    const withSession = table.acquireCommand({ requestId: 'with', session })
    const held = table.send(withSession)
    t.match(told(table.state, held, withSession), { kind: 'granted', session })
    table.close(session)
    t.equal(told(table.state, held, withSession), null)
  },
)

t.test('H19 the same id names two different requests, one in a session and one without', async (t) => {
  const table = new Table()
  const session = table.open()
  const alone = table.acquireCommand({ requestId: 'same', lock: 'a' })
  const within = table.acquireCommand({ requestId: 'same', lock: 'b', session })
  const first = table.send(alone)
  const second = table.send(within)
  t.match(told(table.state, first, alone), { session: null, lock: 'a' })
  t.match(told(table.state, second, within), { session, lock: 'b' })
  t.equal(told(table.state, first, within), null)
})

t.test('H19 a session opening gets its session as long as the session lists its attempt', async (t) => {
  const table = new Table()
  const command = openSession({ requestId: 'opens', ttlMs: 30_000, submittedAt: 0 })
  const sent = table.send(command)
  table.at(10_000)
  const validForMs = Math.floor((20_000 * 399) / 400) - 1
  t.match(told(table.state, sent, command), { kind: 'sessionOpened', ttlMs: 30_000, validForMs, repeated: false })
  t.equal(told(table.state, { commandId: { ...sent.commandId, number: 99 } }, command), null)
  table.withdraw(sent, 'opens', { of: 'openSession' })
  t.equal(told(table.state, sent, command), null)
})
