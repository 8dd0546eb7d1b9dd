// Stalls the recipe of the MongoDB page.
import t from 'tap'
import { startMongodb } from '../mongodb-server.ts'
import type { MongoSession } from '../mongodb-server.ts'
import { importMongoRecipe } from '../scenarios/mongodb.ts'
import { shortTimeoutSeconds } from '../scenarios/scenarios.ts'
import type { Adapter, Holder } from './adapter.ts'
import { startRelay } from './relay.ts'
import { storeHolder } from './store-holder.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(900_000)

const server = await startMongodb(t)
await server.limitTransactions(t, shortTimeoutSeconds)
const { withGuard } = await importMongoRecipe()
const stored = server.connect(t).collection('counters')

function adapter(name: string, transactions: 1 | 2): Adapter {
  /** MongoDB makes no transaction wait. These holders are retrying theirs after a write conflict. */
  const retrying = new Set<Holder>()
  return {
    name,
    // The server looks for expired transactions twice in each period of the limit.
    blocksForMs: shortTimeoutSeconds * 1500,
    createCounter: async (_id) => void (await stored.updateOne({ _id }, { $set: { value: 0 } }, { upsert: true })),
    readCounter: async (_id) => Number((await stored.findOne({ _id }))?.['value']),
    isHolderWaiting: async () => retrying.size > 0,
    async openHolder(t) {
      const relay = await startRelay(t, server.port)
      const db = server.connect(t, relay.port)
      const counters = db.collection('counters')
      const holder = storeHolder(relay, async ({ resource, token, amount }) => {
        const read = async (session: MongoSession): Promise<number> =>
          Number((await counters.findOne({ _id: resource }, { session }))?.['value'])
        try {
          const earlierValue = transactions === 2 ? await withGuard(db, { resource, token }, read) : null
          await withGuard(db, { resource, token }, async (session) => {
            const value = earlierValue ?? (await read(session))
            await counters.updateOne({ _id: resource }, { $set: { value: value + amount } }, { session })
          })
        } finally {
          retrying.delete(holder)
        }
      })
      db.client.on('commandFailed', ({ failure }) => failure.codeName === 'WriteConflict' && retrying.add(holder))
      db.client.on('commandSucceeded', ({ commandName }) => commandName === 'update' && retrying.delete(holder))
      return holder
    },
  }
}

t.test('the recipe loses no update and blocks no successor', (t) =>
  judgeGuards(t, [adapter('one transaction', 1), adapter('two transactions', 2)]),
)
