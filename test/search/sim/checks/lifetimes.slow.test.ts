// Violates each guarantee that lifetimes.ts checks, by modifying the table outside its log or by altering the reported
// outcomes. Similar valid cases must pass.
import t from 'tap'
import { asClusterTime, asRequestId, asToken } from '../../../../src/base/ids.ts'
import { changeRequest, changeSession } from '../../../../src/lockfsm/state/changes.ts'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import type { Request, Session } from '../../../../src/lockfsm/state/state.ts'
import { lockNamed, sessionNamed } from '../../../modules/lockfsm/table.ts'
import { ObservedTable } from './observed-table.ts'

const never = asClusterTime(Number.MAX_SAFE_INTEGER)
const another = asRequestId('another-0000000000')

function holderOf({ state }: ObservedTable): Request {
  const holder = state.locks.get(lockNamed('x'))?.holder ?? null
  if (holder === null) throw new Error('x is held')
  return holder
}

function sessionOf({ state }: ObservedTable, id: string): Session {
  const session = state.sessions.get(sessionNamed(id))
  if (session === undefined) throw new Error(`${id} is open`)
  return session
}

/** Reports a second grant in every entry that grants. */
function reportExtraGrant(table: ObservedTable, change: Partial<GrantResult>): void {
  table.alterOutcomes = (outcomes) =>
    outcomes.flatMap((outcome) => {
      const { to, result } = outcome
      return result.kind === 'granted' ? [outcome, { to, result: { ...result, ...change } }] : [outcome]
    })
}

/** Removes the lock's holder without any command. */
function loseHolder(table: ObservedTable): void {
  holderOf(table).lock.holder = null
  table.state.locks.delete(lockNamed('x'))
}

t.test('S1 a lock may have one holder after the other', async (t) => {
  const table = new ObservedTable()
  const { token } = table.hold()
  table.acquire({ waitMs: 5000 })
  table.release(token)
  t.equal(table.holder(), 2)
})

t.test('S1 two holders at once are detected', async (t) => {
  const table = new ObservedTable()
  reportExtraGrant(table, { token: asToken(2), requestId: another })
  t.throws(() => table.hold(), /^S1: token 2 was given for x, which 1 holds/)
})

t.test('S1 a renewal after the end is detected', async (t) => {
  const table = new ObservedTable()
  const { token, lock } = table.hold()
  t.equal(table.renewGrant(token).kind, 'grantRenewed')
  table.release(token)
  table.alterResults(() => ({ kind: 'grantRenewed', lock, token, ttlMs: 1000, validForMs: 0 }))
  t.throws(() => table.renewGrant(token), /^S1: token 1 was renewed after its end/)
})

t.test('S2 a token that is issued twice is detected', async (t) => {
  const table = new ObservedTable()
  table.release(table.hold().token)
  table.state.nextToken = asToken(1)
  t.throws(() => table.hold(), /^S2: token 1 was given to/)
})

t.test('S2 a token that is issued again to the same request is detected', async (t) => {
  const table = new ObservedTable()
  const requestId = 'the-same-00000000'
  const { token } = table.hold({ requestId })
  table.release(token)
  table.entry(100_000, [])
  table.state.nextToken = asToken(1)
  t.throws(() => table.hold({ requestId }), /^S2: token 1 was given again after its end/)
})

t.test('S2 a token below an earlier one is detected', async (t) => {
  const table = new ObservedTable()
  table.state.nextToken = asToken(7)
  t.equal(table.hold().token, 7)
  table.state.nextToken = asToken(3)
  t.throws(() => table.hold({ lock: 'y' }), /^S2: token 3 was given after 7/)
})

t.test('S2 a retry may receive the same token', async (t) => {
  const table = new ObservedTable()
  const requestId = 'the-same-00000000'
  table.hold({ requestId })
  t.equal(table.hold({ requestId }).token, 1)
})

t.test('S4 a request that is granted twice is detected', async (t) => {
  const table = new ObservedTable()
  const requestId = 'the-same-00000000'
  table.release(table.hold({ requestId }).token)
  reportExtraGrant(table, { token: asToken(9), lock: lockNamed('z'), requestId: asRequestId(requestId) })
  t.throws(() => table.hold({ lock: 'y' }), /^S4: request null the-same-00000000 was granted tokens 1 and 9/)
})

t.test('S4 a request that is retried after its tombstone expired may be granted again', async (t) => {
  const table = new ObservedTable()
  const requestId = 'the-same-00000000'
  table.release(table.hold({ requestId }).token)
  table.entry(100_000, [])
  t.equal(table.hold({ requestId }).token, 2)
})

t.test('S5 a grant that ends without a reason is detected', async (t) => {
  const table = new ObservedTable()
  table.renewGrant(table.hold().token)
  table.entry(29_000, [])
  loseHolder(table)
  t.throws(() => table.at(29_500), /^S5: token 1 ended at 29500/)
})

t.test("S5 a session's grant that is released automatically too soon is detected", async (t) => {
  const table = new ObservedTable()
  table.hold({ session: table.open() })
  table.entry(20_000, [])
  loseHolder(table)
  t.throws(() => table.at(20_001), /^S5: token 1 ended at 20001, 20001 ms after the grant/)
})

t.test('S5 a grant that no attempt waits for may be released automatically', async (t) => {
  const table = new ObservedTable()
  const requestId = 'unattended-000000'
  table.withdraw(table.acquire({ requestId }), requestId)
  table.at(2000)
  t.equal(table.holder(), null)
})

t.test('S5 a session that ends before its deadline is detected', async (t) => {
  const table = new ObservedTable()
  const id = table.open()
  table.renew(id)
  table.state.sessions.delete(sessionNamed(id))
  t.throws(() => table.at(1000), /^S5: session s-1 ended at 1000, its deadline is 30000/)
})

t.test('S5 a response that guarantees time beyond the deadline is detected', async (t) => {
  const table = new ObservedTable()
  table.alterResults((result) => ('validForMs' in result ? { ...result, validForMs: result.ttlMs } : result))
  t.throws(() => table.hold(), /^S5: 30000 ms assured, 29925 ms are left/)
  t.throws(() => table.open(), /^S5: 30000 ms assured, 29925 ms are left/)
})

t.test('S5 a response to a waiter whose guaranteed time counts from the grant is detected', async (t) => {
  const table = new ObservedTable()
  const { token } = table.hold({ ttlMs: 60_000 })
  table.acquire({ waitMs: 50_000, ttlMs: 30_000 })
  table.entry(20_000, [])
  table.alterResults((result) => (result.kind === 'granted' ? { ...result, validForMs: 60_000 } : result))
  t.throws(() => table.release(token), /^S5: 60000 ms assured/)
})

t.test('26 a renewal of an ended session is detected', async (t) => {
  const table = new ObservedTable()
  const id = table.open()
  table.close(id)
  const renewed = { session: sessionNamed(id), ttlMs: 1000, validForMs: 0, requests: 0 }
  table.alterResults(() => ({ kind: 'sessionsRenewed', renewals: [renewed] }))
  t.throws(() => table.renew(id), /^26: session s-1 was renewed after its end/)
})

t.test('26 a grant to an ended session is detected', async (t) => {
  const table = new ObservedTable()
  const session = sessionNamed(table.open())
  table.close(session)
  table.at(5)
  reportExtraGrant(table, { token: asToken(2), lock: lockNamed('y'), session, requestId: another })
  t.throws(() => table.hold(), /^26: token 2 was granted to session s-1, which is over/)
})

t.test('L1 a session that outlives its deadline is detected', async (t) => {
  const table = new ObservedTable()
  const id = table.open()
  table.at(29_999)
  changeSession(table.state, sessionOf(table, id)).deadline = never
  table.state.deadlines.times[0] = never
  t.throws(() => table.at(30_000), /^L1: session s-1 lives on at 30000/)
})

t.test('L1 a grant that outlives its deadline is detected', async (t) => {
  const table = new ObservedTable()
  table.hold()
  table.at(29_999)
  changeRequest(table.state, holderOf(table)).deadline = never
  table.state.deadlines.times[0] = never
  t.throws(() => table.at(30_000), /^L1: token 1 holds x after its end/)
})

t.test('L1 a renewed grant or session outlives its original deadline', async (t) => {
  const table = new ObservedTable()
  const id = table.open()
  const { token } = table.hold()
  table.at(29_999)
  table.renew(id)
  table.renewGrant(token)
  table.at(59_998)
  t.ok(table.state.sessions.has(sessionNamed(id)))
  table.at(59_999)
  t.equal(table.holder(), null)
})

t.test('L2 a waiter that is overtaken is detected', async (t) => {
  const table = new ObservedTable()
  const { token } = table.hold()
  table.acquire({ waitMs: 5000 })
  table.acquire({ waitMs: 5000 })
  const { lock } = holderOf(table)
  const skipped = lock.queue.first(1)
  lock.queue.remove(0)
  table.alterOutcomes = (outcomes) => {
    for (const wait of skipped) lock.queue.push(wait)
    return outcomes
  }
  t.throws(() => table.release(token), /^L2: sequence 3 was served before 2/)
})
