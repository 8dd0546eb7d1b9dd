// A session keeps the grant of a request that it knows of, and no read shows any other grant as held (S8).
import t from 'tap'
import { asLockName, asRequestId, asToken } from '../../../../src/base/ids.ts'
import { outcomeAfterSnapshot } from '../../../../src/lockfsm/rules/results.ts'
import { currentStateEvents } from '../../../../src/lockfsm/views/current-state-events.ts'
import { listJobs } from '../../../../src/lockfsm/views/jobs.ts'
import { checkToken, listLocks, sliceSession, viewLock, viewRequest } from '../../../../src/lockfsm/views/queries.ts'
import { sessionNamed, Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const day = 86_400_000
const x = asLockName('x')

/** The lock has a holder, whose release is the turn of the session's request. */
function contended(version?: number) {
  const table = new Table(version === undefined ? {} : { version })
  const session = table.open(day)
  const { token } = table.hold({ ttlMs: day })
  const acquire = (options: AcquireOptions = {}) =>
    table.acquire({ session, requestId: 'mine', waitMs: day, pollMs: 0, ...options })
  return { table, session, acquire, release: () => table.release(token), next: token + 1 }
}

const typesIn = ({ state }: Table) => state.events.map(({ type }) => type)

/** Whether each of the reads shows the token as held. */
function shownAsHeld({ state }: Table, { session, token }: { session: string; token: number }) {
  const address = { lock: x, session: sessionNamed(session), requestId: asRequestId('mine') }
  const slices = sliceSession(state, address.session)
  return {
    lock: viewLock(state, x).holders.length > 0,
    list: listLocks(state, { prefix: '', after: null, limit: 10 }).locks.some(({ holders }) => holders.length > 0),
    request: viewRequest(state, address)?.state === 'granted',
    session: typeof slices !== 'string' && [...slices].some(({ holds }) => holds.length > 0),
    check: checkToken(state, { lock: x, token: asToken(token) }).valid,
    events: [...currentStateEvents(state, { lock: x })].some(({ type }) => type === 'held'),
  }
}
const everywhere = (is: boolean) => ({ lock: is, list: is, request: is, session: is, check: is, events: is })

for (const pollMs of [0, 1_000]) {
  t.test(
    `S8 H95 a session that got its queue position after ${pollMs} ms keeps the lock without a retry`,
    async (t) => {
      const { table, session, acquire, release, next } = contended()
      const call = acquire({ pollMs })
      table.at(1_000)
      t.equal(table.lastResult(call).kind, 'stillWaiting')
      table.reload()
      release()
      t.same(typesIn(table), ['released', 'granted'])
      table.at(day - 1)
      t.same(shownAsHeld(table, { session, token: next }), everywhere(true))
      table.close(session)
      t.equal(table.holder(), null)
    },
  )
}

t.test('S8 a session keeps all locks of a multi-lock request whose queue position it got', async (t) => {
  const { table, acquire, release } = contended()
  acquire({ others: ['y'] })
  release()
  table.at(day - 1)
  t.same([table.holders('x').length, table.holders('y').length], [1, 1])
})

t.test('S8 the queue position counts although its node restarts, and a later call fails', async (t) => {
  const { table, session, acquire, release, next } = contended()
  acquire({ node: 'n2' })
  table.withdraw(acquire({ node: 'n3', pollMs: 5_000 }), 'mine', { session })
  table.restart('n2')
  table.send({ kind: 'nodeStarted' }, 'n2')
  release()
  table.at(day - 1)
  t.equal(table.holder(), next)
})

t.test('S8 a session that has polled more often than attempts are tracked keeps the lock', async (t) => {
  const { table, session, acquire, release, next } = contended()
  const calls = Array.from({ length: 20 }, () => acquire())
  for (const call of calls.slice(0, -1)) table.withdraw(call, 'mine', { session })
  release()
  table.at(day - 1)
  t.equal(table.holder(), next)
})

t.test('S8 H95 the grant of a request that no response has reported is hidden, and reclaimed', async (t) => {
  const { table, session, acquire, release, next } = contended()
  table.withdraw(acquire(), 'mine', { session })
  const rival = table.acquire({ waitMs: day })
  release()
  t.same(typesIn(table), ['released', 'left'])
  t.same(shownAsHeld(table, { session, token: next }), everywhere(false))
  t.match(viewLock(table.state, x), { unclaimedCount: 1 })
  t.match(table.acquire().result, { code: 'lock_held', holders: [] })
  table.at(29_999)
  t.equal(table.holder(), next)
  table.at(30_000)
  t.same(typesIn(table), ['granted'])
  t.equal(table.lastResult(rival).kind, 'granted')
})

t.test('S8 a queue position that is withdrawn after the grant hides it, and a retry shows it again', async (t) => {
  const { table, session, acquire, release, next } = contended()
  const call = acquire()
  release()
  table.withdraw(call, 'mine', { session })
  t.match(table.state.events, [{ type: 'expired', endedBy: 'unclaimed' }])
  t.same(shownAsHeld(table, { session, token: next }), everywhere(false))
  t.match(acquire().result, { kind: 'granted', token: next })
  t.same(typesIn(table), ['granted'])
  table.at(day - 1)
  t.same(shownAsHeld(table, { session, token: next }), everywhere(true))
})

t.test('S8 a grant without a session is hidden between two polls, because it does not last', async (t) => {
  const { table, release } = contended()
  table.acquire({ requestId: 'polls', waitMs: day, pollMs: 0 })
  release()
  t.match(viewLock(table.state, x), { holders: [], unclaimedCount: 1 })
  t.match(viewRequest(table.state, { lock: x, session: null, requestId: asRequestId('polls') }), { state: 'unclaimed' })
  table.at(10_000)
  t.equal(table.holder(), null)
})

t.test('an unclaimed grant is not counted among the holders of a shared lock, and is no run in progress', async (t) => {
  const table = new Table()
  table.hold({ mode: 'shared' })
  table.withdraw(table.acquire({ mode: 'shared', requestId: 'gone' }), 'gone')
  t.match(viewLock(table.state, x), { holders: [Object], holderCount: 1, unclaimedCount: 1 })
  table.withdraw(table.acquire({ lock: 'job', once: 'run', requestId: 'job' }), 'job')
  t.match(listJobs(table.state, { prefix: '', after: null, limit: 1 }).jobs, [{ last: null }])
})

t.test('a retry cannot claim a hidden grant during a pause, whose operator has seen no holder', async (t) => {
  const { table, session, acquire, release } = contended()
  table.withdraw(acquire(), 'mine', { session })
  release()
  const { time: submittedAt } = table.state
  const details = { durationMs: null, reason: null, owner: null, at: 0, submittedAt }
  table.send({ kind: 'pause', name: x, isPrefix: false, ...details })
  t.match(acquire().result, { code: 'already_released', endedBy: 'unclaimed' })
})

t.test('H19 a node that has skipped an entry finds the queue position of its attempt', async (t) => {
  const { table, session } = contended()
  const command = table.acquireCommand({ session, waitMs: day, pollMs: 0 })
  const { commandId, result } = table.send(command)
  t.same(command.kind === 'acquire' && outcomeAfterSnapshot(table.state, commandId, command), result)
})

t.test('H19 a node that has skipped the queue position and the grant responds with the grant', async (t) => {
  const { table, session, release, next } = contended()
  const command = table.acquireCommand({ session, waitMs: day, pollMs: 0 })
  const { commandId } = table.send(command)
  release()
  const outcome = command.kind === 'acquire' && outcomeAfterSnapshot(table.state, commandId, command)
  t.match(outcome, { kind: 'granted', token: next })
})

t.test('the upgrade hides a grant that cluster version 10 has shown, and would reclaim', async (t) => {
  const { table, session, acquire, release, next } = contended(10)
  acquire()
  release()
  t.same(shownAsHeld(table, { session, token: next }), everywhere(true))
  table.upgrade()
  t.match(table.state.events, [{ type: 'expired', endedBy: 'unclaimed' }])
  t.same(shownAsHeld(table, { session, token: next }), everywhere(false))
  t.match(acquire().result, { kind: 'granted', token: next })
})
