// Tests the Mongoose recipe in transactions that the driver retries after `save`.
import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { MongoClient, MongoServer, MongoSession } from './mongodb-server.ts'
import { openAccounts } from './mongoose.ts'
import type { AccountModel } from './mongoose.ts'
import { importMongoRecipe } from './scenarios/mongodb.ts'

const { withGuard, withMongooseGuard } = await importMongoRecipe()

interface Deposit {
  readonly Account: AccountModel
  readonly document: 'loaded inside' | 'loaded outside' | 'created outside'
  /** A write conflict fails an operation of the work. An abort by the server fails only the commit. */
  readonly failure: 'a write conflict' | 'an abort'
  readonly transact?: typeof withMongooseGuard
}

export async function testMongooseRetries(t: Test, server: MongoServer): Promise<void> {
  const current = await openAccounts(t, server.port)
  const oldest = await openAccounts(t, server.port, 'mongoose-9.12.2')
  const tooOld = await openAccounts(t, server.port, 'mongoose-9.12.1')
  const balanceAfter = (deposit: Deposit): Promise<unknown> => depositWithRetry(t, deposit)

  for (const failure of ['a write conflict', 'an abort'] as const) {
    for (const Account of [current, oldest, tooOld]) {
      t.equal(await balanceAfter({ Account, failure, document: 'loaded inside' }), 100, `loaded inside, ${failure}`)
    }
    for (const document of ['loaded outside', 'created outside'] as const) {
      for (const Account of [current, oldest]) {
        t.equal(await balanceAfter({ Account, failure, document }), 100, `${document}, ${failure}`)
      }
    }
    const transact: Deposit['transact'] = (connection, fence, work) => withGuard(connection.db, fence, work)
    const balance = await balanceAfter({ Account: current, failure, document: 'loaded outside', transact })
    t.equal(balance, 0, `withGuard loses the deposit after ${failure}`)
  }
  const balance = await balanceAfter({ Account: tooOld, failure: 'an abort', document: 'loaded outside' })
  t.equal(balance, 0, 'the release before the stated one loses the deposit')
}

/** Deposits 100 in a transaction whose first attempt fails after `save`, and returns the stored balance. */
async function depositWithRetry(t: Test, deposit: Deposit): Promise<unknown> {
  const { Account, document, failure, transact = withMongooseGuard } = deposit
  const _id = randomUUID()
  const fence = { resource: _id, token: 34 }
  const { db } = Account.db
  const accounts = db.collection('accounts')
  if (document !== 'created outside') await accounts.updateOne({ _id }, { $set: { balance: 0 } }, { upsert: true })

  async function loadAndChange(session: MongoSession) {
    const account = await Account.findById(_id).session(session)
    account.balance += 100
    return account
  }

  async function fail(session: MongoSession): Promise<void> {
    if (failure === 'an abort') return abortTransaction(db.client, session)
    await accounts.updateOne({ _id: 'contended' }, { $inc: { balance: 1 } }, { upsert: true })
    await accounts.updateOne({ _id: 'contended' }, { $inc: { balance: 1 } }, { upsert: true, session })
  }

  let outside = document === 'created outside' ? new Account({ _id, balance: 100 }) : null
  if (document === 'loaded outside') outside = await transact(Account.db, fence, loadAndChange)
  let attempts = 0
  await transact(Account.db, fence, async (session) => {
    const account = outside ?? (await loadAndChange(session))
    await account.save({ session })
    if (++attempts === 1) await fail(session)
  })
  t.ok(attempts > 1, 'the driver has retried')
  return (await accounts.findOne({ _id }))?.['balance']
}

/** Aborts the transaction on the server, without telling the session. Only Mongoose's own driver can encode its id. */
async function abortTransaction(client: MongoClient, { id }: MongoSession): Promise<void> {
  await client.db('admin').command({ killSessions: [id] })
}
