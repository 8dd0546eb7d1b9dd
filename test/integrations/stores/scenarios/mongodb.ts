// The stores of the scenarios for MongoDB: the printed recipe, and plausible wrong guards.
import type { Test } from 'tap'
import type { Fence } from '../../../../src/guard/index.ts'
import type { MongoDatabase, MongoServer, MongoSession } from '../mongodb-server.ts'
import type { AccountModel, MongooseConnection } from '../mongoose.ts'
import { importCode, recipeCode, replaceIn } from '../copied-code.ts'
import { shortTimeoutSeconds } from './scenarios.ts'
import type { OpenStore, Store, WrongGuard } from './scenarios.ts'
import { counterId, transactionalStore } from './transactional-store.ts'

export interface MongoRecipe {
  guard(db: MongoDatabase, session: MongoSession, fence: Fence): Promise<void>
  withGuard<Result>(db: MongoDatabase, fence: Fence, work: (session: MongoSession) => Promise<Result>): Promise<Result>
  ship(db: MongoDatabase, held: { lock: { name: string }; token: number }, order: number): Promise<unknown>
  withMongooseGuard<Result>(
    connection: MongooseConnection,
    fence: Fence,
    work: (session: MongoSession) => Promise<Result>,
  ): Promise<Result>
  deposit(
    Account: AccountModel,
    held: { lock: { name: string }; token: number },
    id: string,
    amount: number,
  ): Promise<void>
}

const printed = ['Recipe', 'Mongoose'].map((heading) => recipeCode('mongodb', { heading, language: 'js' })).join('')

export async function importMongoRecipe(code = printed): Promise<MongoRecipe> {
  return (await importCode(code)) as MongoRecipe
}

export function recipeStore(server: MongoServer, code?: string): OpenStore {
  return async (t) => {
    const recipe = await importMongoRecipe(code)
    const db = server.connect(t)
    const counters = db.collection('scenario_counters')
    let hasConflicted = false
    db.client.on('commandFailed', ({ failure }) => (hasConflicted ||= failure.codeName === 'WriteConflict'))
    return transactionalStore<MongoSession>({
      transact: (work) => transact(db, work),
      guard: (session, fence) => recipe.guard(db, session, fence),
      withGuard: (fence, work) => recipe.withGuard(db, fence, work),
      get: async (session, _id) => ((await counters.findOne({ _id }, { session }))?.['value'] ?? null) as number | null,
      put: (session, { id: _id, value }) =>
        value === null
          ? counters.deleteOne({ _id }, { session })
          : counters.updateOne({ _id }, { $set: { value } }, { session, upsert: true }),
      isTransient: (error) => (error as { codeName?: string }).codeName === 'WriteConflict',
      isBlocked: async () => hasConflicted,
      shortenTimeout: () => server.limitTransactions(t, shortTimeoutSeconds),
    })
  }
}

export function wrongGuards(server: MongoServer): WrongGuard[] {
  return [
    {
      flaw: 'checks only writes',
      open: (t) => conditionalWrites(t, server),
      caughtBy: ['a pause after the check loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'only sets the token',
      open: recipeStore(server, replaceIn(printed, ', $inc: { uses: 1 }', '')),
      caughtBy: ['a pause after the check loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'does not validate tokens',
      open: recipeStore(server, replaceIn(printed, '!Number.isSafeInteger(token) || token < 1', 'false')),
      caughtBy: ['invalid tokens are rejected', /an invalid token was accepted/],
    },
  ]
}

async function transact<Result>(db: MongoDatabase, work: (session: MongoSession) => Promise<Result>): Promise<Result> {
  const session = db.client.startSession()
  try {
    session.startTransaction()
    const result = await work(session)
    await session.commitTransaction()
    return result
  } finally {
    await session.endSession()
  }
}

function conditionalWrites(t: Test, server: MongoServer): Store {
  const counters = server.connect(t).collection('scenario_counters')
  return {
    read: async (fence) => Number((await counters.findOne({ _id: counterId(fence) }))?.['value']),
    write: async (fence, value, pause) => {
      await pause?.()
      const { token } = fence
      await counters.updateOne(
        { _id: counterId(fence), token: { $lte: token } },
        { $set: { value, token } },
        { upsert: true },
      )
    },
  }
}
