// Stalls the recipes of the MongoDB page.
import t from 'tap'
import type { Test } from 'tap'
import { startMongodb } from '../mongodb-server.ts'
import type { MongoClient, MongoSession } from '../mongodb-server.ts'
import { openAccounts } from '../mongoose.ts'
import { importMongoRecipe } from '../scenarios/mongodb.ts'
import { shortTimeoutSeconds } from '../scenarios/scenarios.ts'
import type { Adapter, Holder, Increment } from './adapter.ts'
import { startRelay } from './relay.ts'
import { storeHolder } from './store-holder.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(900_000)

const server = await startMongodb(t)
await server.limitTransactions(t, shortTimeoutSeconds)
const { deposit, withGuard, withMongooseGuard } = await importMongoRecipe()
const stored = server.connect(t).collection('accounts')

/** Connects a library to a port, and returns its client and its way to add to a balance. */
type Connect = (t: Test, port: number) => Promise<{ client: MongoClient; add(increment: Increment): Promise<void> }>

function adapter(name: string, connect: Connect): Adapter {
  /** MongoDB makes no transaction wait. These holders are retrying theirs after a write conflict. */
  const retrying = new Set<Holder>()
  return {
    name,
    // The server looks for expired transactions twice in each period of the limit.
    blocksForMs: shortTimeoutSeconds * 1500,
    createCounter: async (_id) => void (await stored.updateOne({ _id }, { $set: { balance: 0 } }, { upsert: true })),
    readCounter: async (_id) => Number((await stored.findOne({ _id }))?.['balance']),
    isHolderWaiting: async () => retrying.size > 0,
    async openHolder(t) {
      const relay = await startRelay(t, server.port)
      const { client, add } = await connect(t, relay.port)
      const holder: Holder = storeHolder(relay, (increment) => add(increment).finally(() => retrying.delete(holder)))
      client.on('commandFailed', ({ failure }) => failure.codeName === 'WriteConflict' && retrying.add(holder))
      client.on('commandSucceeded', ({ commandName }) => commandName === 'update' && retrying.delete(holder))
      return holder
    },
  }
}

function driver(transactions: 1 | 2): Connect {
  return async (t, port) => {
    const db = server.connect(t, port)
    const accounts = db.collection('accounts')
    async function add({ resource, token, amount }: Increment): Promise<void> {
      const read = async (session: MongoSession): Promise<number> =>
        Number((await accounts.findOne({ _id: resource }, { session }))?.['balance'])
      const earlierBalance = transactions === 2 ? await withGuard(db, { resource, token }, read) : null
      await withGuard(db, { resource, token }, async (session) => {
        const balance = earlierBalance ?? (await read(session))
        await accounts.updateOne({ _id: resource }, { $set: { balance: balance + amount } }, { session })
      })
    }
    return { client: db.client, add }
  }
}

function mongoose(transactions: 1 | 2): Connect {
  return async (t, port) => {
    const Account = await openAccounts(t, port)
    async function add({ resource, token, amount }: Increment): Promise<void> {
      if (transactions === 1) return deposit(Account, { lock: { name: resource }, token }, resource, amount)
      const fence = { resource, token }
      const account = await withMongooseGuard(Account.db, fence, (session) =>
        Account.findById(resource).session(session),
      )
      account.balance += amount
      await withMongooseGuard(Account.db, fence, (session) => account.save({ session }))
    }
    return { client: Account.db.getClient(), add }
  }
}

t.test('the recipes lose no update and block no successor', (t) =>
  judgeGuards(t, [
    adapter('the driver with one transaction', driver(1)),
    adapter('the driver with two transactions', driver(2)),
    adapter('Mongoose with one transaction', mongoose(1)),
    adapter('Mongoose with two transactions', mongoose(2)),
  ]),
)
