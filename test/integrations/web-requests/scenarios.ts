// What every handler of the guide must do. The scenarios pause a commit or hold a lock, so none depends on timing.
import type { Test } from 'tap'
import { until } from '../../support/processes/process-cluster.ts'
import type { Account, Bank } from './bank.ts'
import type { Program } from './program.ts'

export const timeout = 600_000
const callers = 60

export function depositPath({ id }: Account): string {
  return `/accounts/${id}/deposits?amount=1`
}

function sendDeposits(program: Program, account: Account, count: number): Promise<number[]> {
  const deposit = async () => (await program.postUntilServed(depositPath(account))).status
  return Promise.all(Array.from({ length: count }, deposit))
}

/** The outcome of `depositConcurrently` for a correct handler. */
export const correctOutcome = { acknowledged: callers, holdsLockDuringCommit: true, losesUpdates: false }

/**
 * Sends sixty deposits, and pauses the commit of the first until another has looked up the account. The totals alone
 * cannot show an early release, because the guard makes the next holder wait for the commit.
 */
export async function depositConcurrently(bank: Bank, program: Program): Promise<typeof correctOutcome> {
  const account = await bank.openAccount()
  await bank.pauseCommits(account)
  const first = sendDeposits(program, account, 1)
  await bank.untilBlocked()
  const holdsLockDuringCommit = await bank.isHeld(account)
  const others = sendDeposits(program, account, callers - 1)
  await until('another request waits', async () =>
    holdsLockDuringCommit ? (await bank.waiters(account)) > 0 : (await bank.blockedSessions()).length > 1,
  )
  await bank.resumeCommits(account)
  const acknowledged = [...(await first), ...(await others)].filter((status) => status === 200).length
  // A framework may commit after it has responded.
  await until('all deposits are committed', async () => (await bank.totals(account)).writes >= acknowledged)
  const { balance } = await bank.totals(account)
  return { acknowledged, holdsLockDuringCommit, losesUpdates: balance !== acknowledged }
}

/** If waiters used up the threads or the connection pool, fewer than sixty would ever reach the queue. */
export async function checkWaiters(t: Test, bank: Bank, program: Program): Promise<void> {
  const busy = await bank.openAccount()
  const other = await bank.openAccount()
  const lock = await bank.client.acquire(busy.lockName)
  const waiting = sendDeposits(program, busy, callers)
  await until('all requests wait at once', async () => (await bank.waiters(busy)) === callers)
  t.match(await program.post(depositPath(other)), { status: 200, body: { balance: 1 } })
  await lock.release()
  t.same(new Set(await waiting), new Set([200]))
  t.same(await bank.totals(busy), { balance: callers, writes: callers })
  t.notOk(await bank.isHeld(busy))
}

export async function waitsInTransaction(bank: Bank, program: Program): Promise<boolean> {
  const account = await bank.openAccount()
  const lock = await bank.client.acquire(account.lockName)
  const waiting = sendDeposits(program, account, 1)
  await until('the request waits', async () => (await bank.waiters(account)) === 1)
  const openTransactions = await bank.openTransactions()
  await lock.release()
  await waiting
  return openTransactions > 0
}

/** Sends a deposit whose caller can disconnect. `disconnect` resolves when the connection is closed. */
export function sendAbandonedDeposit(program: Program, account: Account): { disconnect(): Promise<void> } {
  const caller = new AbortController()
  const ended = program.postUntilServed(depositPath(account), caller.signal).catch(() => {})
  return {
    async disconnect() {
      caller.abort()
      await ended
    },
  }
}

async function checkDisconnects(t: Test, bank: Bank, program: Program): Promise<void> {
  const account = await bank.openAccount()
  const other = await bank.openAccount()
  await bank.pauseCommits(account)
  const holder = sendAbandonedDeposit(program, account)
  await bank.untilBlocked()
  const waiters = Array.from({ length: 10 }, () => sendAbandonedDeposit(program, account))
  await until('the others wait', async () => (await bank.waiters(account)) === waiters.length)
  await Promise.all([holder, ...waiters].map((caller) => caller.disconnect()))
  t.same(await sendDeposits(program, other, 1), [200])
  t.ok(await bank.isHeld(account), 'the disconnect does not end the work')
  await bank.resumeCommits(account)

  // The queue is FIFO, so this deposit is the last.
  t.same(await sendDeposits(program, account, 1), [200])
  const { balance, writes } = await bank.totals(account)
  t.equal(balance, writes)
  t.ok(balance >= 2, "the disconnected holder's deposit is stored")
  t.notOk(await bank.isHeld(account))
}

async function checkBusyLock(t: Test, bank: Bank, program: Program): Promise<void> {
  const account = await bank.openAccount()
  const lock = await bank.client.acquire(account.lockName)
  const paths = [depositPath(account), `/accounts/0${account.id}/deposits?amount=1`]
  for (const response of await Promise.all(paths.map((path) => program.post(path)))) {
    t.match(response, { status: 423, headers: { 'retry-after': '1' } })
  }
  await lock.release()
  t.same(await bank.totals(account), { balance: 0, writes: 0 })
  t.notOk(await bank.isHeld(account))
}

async function checkInvalidRequests(t: Test, bank: Bank, program: Program): Promise<void> {
  const account = await bank.openAccount()
  t.equal((await program.post('/accounts/999999/deposits?amount=1')).status, 404)
  for (const query of ['', 'amount=0', 'amount=-1', 'amount=one']) {
    const { status } = await program.post(`/accounts/${account.id}/deposits?${query}`)
    t.ok(status === 400 || status === 422, `"${query}" is rejected`)
  }
  t.same(await bank.totals(account), { balance: 0, writes: 0 })
}

async function checkStallBeforeGuard(t: Test, bank: Bank, program: Program): Promise<void> {
  const account = await bank.openAccount()
  await bank.database.query('BEGIN; LOCK TABLE holdfast_tokens')
  const stalled = program.post(depositPath(account))
  await bank.untilBlocked()
  await bank.client.break(account.lockName)
  await bank.client.withLock(account.lockName, async ({ token }) => {
    await bank.database.query('SELECT holdfast_guard($1, $2)', [account.lockName, token])
    await bank.database.query('COMMIT')
  })
  t.equal((await stalled).status, 500)
  t.same(await bank.totals(account), { balance: 0, writes: 0 })
}

async function checkStallInCommit(t: Test, bank: Bank, program: Program): Promise<void> {
  const account = await bank.openAccount()
  await bank.pauseCommits(account)
  const stalled = program.post(depositPath(account))
  const stalledSession = await bank.untilBlocked()
  await bank.client.break(account.lockName)
  const successor = sendDeposits(program, account, 1)
  await bank.untilBlocked({ except: stalledSession })
  await bank.resumeCommits(account)
  t.same(await successor, [200])
  t.equal((await stalled).status, 500, 'the caller is not told that a retry is safe')
  const { balance, writes } = await bank.totals(account)
  t.equal(balance, writes)
  t.notOk(await bank.isHeld(account))
}

async function checkShutdown(t: Test, bank: Bank, program: Program): Promise<void> {
  const account = await bank.openAccount()
  await bank.pauseCommits(account)
  const deposit = sendDeposits(program, account, 1)
  await bank.untilBlocked()
  const stopped = program.stop()
  await bank.resumeCommits(account)
  t.same(await deposit, [200])
  await stopped
  t.notOk(await bank.isHeld(account))
}

/** Runs every scenario. The last one stops the program. */
async function checkOutage(t: Test, bank: Bank, program: Program, status: number): Promise<void> {
  const account = await bank.openAccount()
  t.match(await bank.duringOutage(() => program.post(depositPath(account))), { status })
  t.same(await bank.totals(account), { balance: 0, writes: 0 })
  t.match(await program.postUntilServed(depositPath(account)), { status: 200, body: { balance: 1 } })
}

export async function checkHandler(t: Test, bank: Bank, program: Program, { outageStatus = 503 } = {}): Promise<void> {
  await t.test('sixty concurrent deposits add up, and the lock covers the commit', { timeout }, async (t) => {
    t.same(await depositConcurrently(bank, program), correctOutcome)
  })
  const checks = {
    'sixty waiters leave other requests a thread and a connection': checkWaiters,
    'callers that disconnect lose no update and leave no lock': checkDisconnects,
    'a busy lock is a 423, however the URL spells the ID': checkBusyLock,
    'an invalid request changes nothing': checkInvalidRequests,
    'the guard rejects a holder that stalled before it': checkStallBeforeGuard,
    'the successor of a holder that stalled in its commit loses no update': checkStallInCommit,
    'a request during an outage fails, and changes nothing': (t: Test) => checkOutage(t, bank, program, outageStatus),
    'SIGTERM lets a request finish and release its lock': checkShutdown,
  }
  for (const [title, check] of Object.entries(checks)) await t.test(title, { timeout }, (t) => check(t, bank, program))
}
