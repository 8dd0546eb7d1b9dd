// Runs the guide's Spring Boot application with Tomcat, Hibernate and Hikari, and the forms of it that fail.
import t from 'tap'
import type { Test } from 'tap'
import { join } from 'node:path'
import { compile, quickStart } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { freePort } from '../../support/processes/process-cluster.ts'
import { Bank } from './bank.ts'
import { edited, printed, startProgram, writeProject } from './program.ts'
import type { Edits, Program } from './program.ts'
import { checkHandler, correctOutcome, depositConcurrently, timeout, waitsInTransaction } from './scenarios.ts'

t.setTimeout(3 * timeout)
const bank = await Bank.start(t)
const libraries = [join(root, 'node_modules/.cache/holdfast-web-requests/*')]

interface Variant {
  readonly edits?: Edits
  readonly properties?: string
}

async function start(
  t: Test,
  { edits = [], properties = printed('Spring Boot', 'properties') }: Variant,
): Promise<Program> {
  const classPath = await compile(t, { Bank: edited(printed('Spring Boot', 'java'), edits) }, libraries)
  const cwd = writeProject(t, { 'application.properties': properties })
  const port = await freePort()
  const { host, pathname, username } = new URL(bank.databaseUrl)
  const env = {
    HOLDFAST_ENDPOINTS: bank.endpoint,
    SPRING_DATASOURCE_URL: `jdbc:postgresql://${host}${pathname}?user=${username}`,
    SERVER_ADDRESS: '127.0.0.1',
    SERVER_PORT: String(port),
  }
  const command = ['java', ...quickStart, `-Djava.io.tmpdir=${cwd}`, '-cp', classPath, 'bank.Bank']
  return startProgram(t, { command, port, cwd, env })
}

const withoutRefresh: Edits = [['entities.refresh(account);', '']]

await t.test('the printed application', { timeout }, async (t) => checkHandler(t, bank, await start(t, {})))

await t.test('it loses no update if open-in-view stays on', { timeout }, async (t) => {
  t.same(await depositConcurrently(bank, await start(t, { properties: '' })), correctOutcome)
})

await t.test('a second deposit in one transaction does not discard the first', { timeout }, async (t) => {
  const twoDeposits = `@Transactional public int depositTwice(Grant grant, long id, int amount) {
    deposit(grant, id, amount);
    return deposit(grant, id, 0);
  }`
  const edits: Edits = [
    ['ledger.deposit(', 'ledger.depositTwice('],
    ['@Transactional(rollbackFor', `${twoDeposits} @Transactional(rollbackFor`],
  ]
  t.same(await depositConcurrently(bank, await start(t, { edits })), correctOutcome)
})

await t.test('without the refresh, open-in-view loses updates despite the guard', { timeout }, async (t) => {
  const program = await start(t, { edits: withoutRefresh, properties: '' })
  t.same(await depositConcurrently(bank, program), { ...correctOutcome, losesUpdates: true })
})

await t.test('a lock inside @Transactional loses updates', { timeout }, async (t) => {
  const edits: Edits = [
    ['@PostMapping', '@Transactional @PostMapping'],
    ["holdfast_guard_transaction(?, ?, '10s')", '?, ?'],
  ]
  const program = await start(t, { edits })
  const outcome = await depositConcurrently(bank, program)
  t.same(outcome, { ...correctOutcome, holdsLockDuringCommit: false, losesUpdates: true })
  t.ok(await waitsInTransaction(bank, program), 'and each waiter keeps a connection')
})
