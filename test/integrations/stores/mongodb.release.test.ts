// Tests the recipes of the MongoDB page.
import t from 'tap'
import { startMongodb } from './mongodb-server.ts'
import type { MongoSession } from './mongodb-server.ts'
import { testMongooseRetries } from './mongoose-retries.ts'
import { openAccounts } from './mongoose.ts'
import { importMongoRecipe, recipeStore, wrongGuards } from './scenarios/mongodb.ts'
import { failsScenarios, passesScenarios } from './scenarios/scenarios.ts'
import { StorePage } from './store-page.ts'

t.setTimeout(300_000)

const server = await startMongodb(t)
const page = new StorePage('docs/guides/fencing/mongodb.md')
const { guard, ship, withGuard, deposit } = await importMongoRecipe(page.next('ship') + page.next('deposit'))

t.test('the page has no other statement', async (t) => t.same(page.remaining, []))

t.test('the recipe needs no installation, even if its first calls are concurrent', async (t) => {
  const db = server.connect(t)
  const orders = db.collection('orders')
  await orders.updateOne({ _id: 17 }, { $set: { state: 'pending' } }, { upsert: true })
  await Promise.all(['orders', 'refunds', 'returns'].map((name) => ship(db, { lock: { name }, token: 34 }, 17)))
  t.match(await orders.findOne({ _id: 17 }), { state: 'shipped' })
  await t.rejects(
    ship(db, { lock: { name: 'orders' }, token: 33 }, 17),
    /LK412: the fencing token 33 is stale for orders/,
  )
})

t.test('the Mongoose recipe stores the deposit of a holder, and not that of a former holder', async (t) => {
  const Account = await openAccounts(t, server.port)
  const accounts = server.connect(t).collection('accounts')
  await accounts.updateOne({ _id: 'savings' }, { $set: { balance: 20 } }, { upsert: true })
  const lock = { name: 'accounts/savings' }
  await deposit(Account, { lock, token: 34 }, 'savings', 100)
  await t.rejects(deposit(Account, { lock, token: 33 }, 'savings', 1), /LK412/)
  t.match(await accounts.findOne({ _id: 'savings' }), { balance: 120 })
})

t.test('the Mongoose recipe stores a save once if the driver retries after it', (t) => testMongooseRetries(t, server))

t.test('the recipe passes the scenarios', async (t) => passesScenarios(t, recipeStore(server)))
t.test('wrong guards fail them', async (t) => failsScenarios(t, wrongGuards(server)))

t.test('a resource must be a name', async (t) => {
  const db = server.connect(t)
  for (const resource of [undefined, '', { name: 'orders' }] as unknown as string[]) {
    await t.rejects(
      withGuard(db, { resource, token: 34 }, async () => {}),
      /LK400: the resource/,
    )
  }
})

t.test('a call needs a transaction', async (t) => {
  const db = server.connect(t)
  const idle = db.client.startSession()
  for (const session of [idle, undefined as unknown as MongoSession]) {
    await t.rejects(guard(db, session, { resource: 'outside', token: 34 }), /LK400: .* in a transaction/)
  }
  await idle.endSession()
  t.equal(await db.collection('holdfast_tokens').findOne({ _id: 'outside' }), null)
})

t.test("an error of the work rolls back, and is not mistaken for the guard's", async (t) => {
  const db = server.connect(t)
  const invoices = db.collection('invoices')
  const failing = withGuard(db, { resource: 'invoices', token: 34 }, async (session) => {
    for (const amount of [1, 2])
      await invoices.updateOne({ _id: 1, amount }, { $set: { amount } }, { session, upsert: true })
  })
  await t.rejects(failing, { code: 11000 })
  t.equal(await invoices.findOne({ _id: 1 }), null)
})
