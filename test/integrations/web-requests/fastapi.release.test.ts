// Runs the guide's FastAPI program under uvicorn, and the forms of it that fail.
import t from 'tap'
import type { Test } from 'tap'
import { freePort } from '../../support/processes/process-cluster.ts'
import { Bank } from './bank.ts'
import { edited, printed, startProgram, writeProject } from './program.ts'
import type { Edits, Program } from './program.ts'
import { python, pythonEnvironment } from './python.ts'
import {
  checkHandler,
  checkWaiters,
  correctOutcome,
  depositConcurrently,
  depositPath,
  timeout,
  waitsInTransaction,
} from './scenarios.ts'

t.setTimeout(3 * timeout)
const bank = await Bank.start(t)

async function start(t: Test, edits: Edits = [], addition = ''): Promise<Program> {
  const port = await freePort()
  const cwd = writeProject(t, { 'bank.py': edited(printed('FastAPI', 'python'), edits) + addition })
  const databaseUrl = bank.databaseUrl.replace('postgres:', 'postgresql+asyncpg:')
  const env = { ...pythonEnvironment, HOLDFAST_ENDPOINTS: bank.endpoint, DATABASE_URL: databaseUrl }
  return startProgram(t, { command: [python, '-m', 'uvicorn', 'bank:app', '--port', String(port)], port, cwd, env })
}

/** Gives the handler a session that lasts for the whole request, and that has loaded the account. */
const sharedSession: Edits = [
  [
    'async def permitted_id(',
    `async def request_session(id: int):
    async with Session() as session:
        account = await session.get(Account, id)
        yield session
        await session.commit()


async def permitted_id(`,
  ],
  ['Annotated[int, Depends(permitted_id)], amount: PositiveInt', 'int, amount: int, session=Depends(request_session)'],
]
const withoutOwnSession: Edits = [[', Session.begin() as session:', ':']]

await t.test('the printed program', { timeout }, async (t) => checkHandler(t, bank, await start(t)))

await t.test('transfers in both directions and deposits add up', { timeout }, async (t) => {
  const program = await start(t, [], printed('Transfer between two accounts', 'python'))
  const left = await bank.openAccount(100)
  const right = await bank.openAccount(100)
  const paths = [
    `/accounts/${left.id}/transfers?to=${right.id}&amount=3`,
    `/accounts/${right.id}/transfers?to=${left.id}&amount=1`,
    depositPath(right),
  ]
  const responses = await Promise.all(
    paths.flatMap((path) => Array.from({ length: 20 }, () => program.postUntilServed(path))),
  )
  t.same(new Set(responses.map(({ status }) => status)), new Set([200]))
  for (const query of [`to=${left.id}&amount=1`, 'to=999999&amount=1', `to=${right.id}&amount=61`]) {
    t.equal((await program.post(`/accounts/${left.id}/transfers?${query}`)).status, 422, query)
  }
  t.same([(await bank.totals(left)).balance, (await bank.totals(right)).balance], [60, 160])
  t.same([await bank.isHeld(left), await bank.isHeld(right)], [false, false])

  const target = await bank.openAccount()
  await program.post(`/accounts/${left.id}/transfers?to=${target.id}&amount=1`)
  const { rowCount } = await bank.database.query('SELECT FROM holdfast_tokens WHERE resource = $1', [target.lockName])
  t.equal(rowCount, 1, 'a transfer also passes the guard for its target')
})

await t.test("closing the request's session before the lock frees its connection", { timeout }, async (t) => {
  const close: Edits = [['    async with client.lock(', '    await session.close()\n    async with client.lock(']]
  await checkWaiters(t, bank, await start(t, [...sharedSession, ...close]))
})

await t.test('a dependency that commits after the release loses updates', { timeout }, async (t) => {
  const program = await start(t, [
    ...sharedSession,
    ...withoutOwnSession,
    ['        account = await session.get(Account, id)\n', ''],
    ['await guard_transaction_async(session, lock)', 'pass'],
  ])
  const outcome = await depositConcurrently(bank, program)
  t.same(outcome, { ...correctOutcome, holdsLockDuringCommit: false, losesUpdates: true })
})

await t.test('a row from before the lock loses updates despite the guard', { timeout }, async (t) => {
  const program = await start(t, [
    ...sharedSession,
    ...withoutOwnSession,
    ['+= amount', '+= amount\n        await session.commit()'],
  ])
  t.same(await depositConcurrently(bank, program), { ...correctOutcome, losesUpdates: true })
  t.ok(await waitsInTransaction(bank, program), 'and each waiter keeps a connection')
})

await t.test("a lock's decorator above that of the route loses updates", { timeout }, async (t) => {
  const program = await start(t, [
    ['@app.post(', '@client.lock("accounts")\n@app.post('],
    ['client.lock(f"accounts/{id}", wait=5) as lock, ', ''],
    ['await guard_transaction_async(session, lock)', 'pass'],
  ])
  t.match(await depositConcurrently(bank, program), { acknowledged: correctOutcome.acknowledged, losesUpdates: true })
})
