// Runs the guide's Express program, and the forms of it that fail.
import t from 'tap'
import type { Test } from 'tap'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { freePort } from '../../support/processes/process-cluster.ts'
import { Bank } from './bank.ts'
import { edited, printed, startProgram, writeProject } from './program.ts'
import type { Edits, Program } from './program.ts'
import { checkHandler, correctOutcome, depositConcurrently, timeout } from './scenarios.ts'

t.setTimeout(timeout)
const bank = await Bank.start(t)

async function start(t: Test, edits: Edits = []): Promise<Program> {
  const port = await freePort()
  const cwd = writeProject(t, { 'bank.mjs': edited(printed('Express', 'js'), [['8080', String(port)], ...edits]) })
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules/holdfast'))
  for (const name of ['express', 'pg']) symlinkSync(join(root, 'node_modules', name), join(cwd, 'node_modules', name))
  const env = { HOLDFAST_ENDPOINTS: bank.endpoint, DATABASE_URL: bank.databaseUrl }
  return startProgram(t, { command: [process.execPath, 'bank.mjs'], port, cwd, env })
}

/** Replaces the function `deposit` with one whose transaction is around the lock. */
function releaseBeforeCommit(guard: string): Edits {
  const replacement = `
async function deposit(id, amount) {
  const tx = await pool.connect()
  await tx.query('BEGIN')
  try {
    return await client.withLock('accounts/' + id, { waitMs: 5000 }, async ({ lock, token }) => {
      ${guard}
      const { balance } = await findAccount(tx, id)
      await tx.query('UPDATE accounts SET balance = $1 WHERE id = $2', [balance + amount, id])
    })
  } finally {
    await tx.query('COMMIT')
    tx.release()
  }
}
function unused(`
  return [['function deposit(', replacement]]
}

await t.test('the printed program', { timeout }, async (t) =>
  checkHandler(t, bank, await start(t), { outageStatus: 500 }),
)

await t.test('a release before the commit loses updates', { timeout }, async (t) => {
  const outcome = await depositConcurrently(bank, await start(t, releaseBeforeCommit('')))
  t.same(outcome, { ...correctOutcome, holdsLockDuringCommit: false, losesUpdates: true })
})

await t.test('with the guard, an early release shows, but not in the totals', { timeout }, async (t) => {
  const guard = "await tx.query('SELECT holdfast_guard($1, $2)', [lock.name, token])"
  const outcome = await depositConcurrently(bank, await start(t, releaseBeforeCommit(guard)))
  t.same(outcome, { ...correctOutcome, holdsLockDuringCommit: false })
})

await t.test('middleware that calls next() under the lock loses updates', { timeout }, async (t) => {
  const middleware = "(req, res, next) => client.withLock('accounts/' + req.params.id, () => next())"
  const unlocked = `
async function deposit(id, amount) {
  const { balance } = await findAccount(pool, id)
  await pool.query('UPDATE accounts SET balance = $1 WHERE id = $2', [balance + amount, id])
}
function unused(`
  const program = await start(t, [
    ["deposits', async", `deposits', ${middleware}, async`],
    ['function deposit(', unlocked],
  ])
  t.match(await depositConcurrently(bank, program), { acknowledged: correctOutcome.acknowledged, losesUpdates: true })
})
