// Runs the guide's Go program, and the forms of it that fail. It is built in the module of the Go guide, which has pgx.
import t from 'tap'
import type { Test } from 'tap'
import { join } from 'node:path'
import { build } from '../../support/toolchains/go.ts'
import { root } from '../../support/checkout.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { Bank } from './bank.ts'
import { edited, printed, startProgram } from './program.ts'
import type { Edits, Program } from './program.ts'
import { checkHandler, correctOutcome, depositConcurrently, sendAbandonedDeposit, timeout } from './scenarios.ts'

t.setTimeout(3 * timeout)
const bank = await Bank.start(t)

async function start(t: Test, edits: Edits = []): Promise<Program> {
  const port = await freePort()
  const module = join(root, 'test/clients/go/guide')
  const source = edited(printed('Go', 'go'), [['8080', String(port)], ...edits])
  const command = [await build(t, module, { [join(module, 'main.go')]: source })]
  const env = { HOLDFAST_ENDPOINTS: bank.endpoint, DATABASE_URL: bank.databaseUrl, GORACE: 'halt_on_error=1' }
  return startProgram(t, { command, port, cwd: root, env })
}

await t.test('the printed program', { timeout }, async (t) => checkHandler(t, bank, await start(t)))

await t.test('a release before the commit loses updates', { timeout }, async (t) => {
  const program = await start(t, [
    ['b.db.BeginTx(ctx, nil)', 'b.db.Begin()'],
    ["holdfast_guard_transaction($1, $2, '10s')", '$1::text, $2::bigint'],
    ['return balance, tx.Commit()', 'lock.Release()\n\treturn balance, tx.Commit()'],
  ])
  const outcome = await depositConcurrently(bank, program)
  t.same(outcome, { ...correctOutcome, holdsLockDuringCommit: false, losesUpdates: true })
})

await t.test("with the request's context, a disconnect ends the work halfway", { timeout }, async (t) => {
  const program = await start(t, [['context.WithoutCancel(r.Context())', 'r.Context()']])
  const account = await bank.openAccount()
  await bank.pauseCommits(account)
  const caller = sendAbandonedDeposit(program, account)
  await bank.untilBlocked()
  await caller.disconnect()
  await t.resolves(until('the work has ended', async () => !(await bank.isHeld(account))))
  await bank.resumeCommits(account)
})
