// Starts conda-forge's MongoDB for one test, as a replica set with a single member.
import type { Test } from 'tap'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { ServerProcess } from '../../support/processes/server-process.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { loadDriver, serverProgram } from './drivers.ts'

type Document = Record<string, unknown>

export interface MongoSession {
  readonly id: unknown
  startTransaction(): void
  commitTransaction(): Promise<void>
  endSession(): Promise<void>
}

export interface MongoCollection {
  findOne(filter: Document, options?: Document): Promise<Document | null>
  updateOne(filter: Document, update: Document, options?: Document): Promise<unknown>
  deleteOne(filter: Document, options?: Document): Promise<unknown>
}

export interface MongoDatabase {
  readonly client: MongoClient
  collection(name: string): MongoCollection
  command(command: Document): Promise<Document>
}

export interface MongoClient {
  db(name: string): MongoDatabase
  startSession(): MongoSession
  on(event: 'commandFailed', listener: (event: { failure: { codeName?: string } }) => void): void
  on(event: 'commandSucceeded', listener: (event: { commandName: string }) => void): void
  close(): Promise<void>
}

export interface MongoServer {
  readonly port: number
  /** Connects to the database `shop`, directly or through a relay's port. It disconnects when the given test ends. */
  connect(t: Test, port?: number): MongoDatabase
  /** Sets how long transactions may last, until the given test ends. */
  limitTransactions(t: Test, seconds: number): Promise<void>
}

const mongodb = loadDriver('node', 'mongodb') as { MongoClient: new (url: string, options: object) => MongoClient }

export const urlOf = (port: number): string => `mongodb://127.0.0.1:${port}/?directConnection=true`

/** Heartbeats are rare, because a relay would count them as steps. */
export const clientOptions = { monitorCommands: true, serverMonitoringMode: 'poll', heartbeatFrequencyMS: 3_600_000 }

export async function startMongodb(t: Test): Promise<MongoServer> {
  const folder = temporaryDirectory(t)
  const port = await freePort()
  const host = `127.0.0.1:${port}`
  const storage = ['--dbpath', folder, '--wiredTigerCacheSizeGB', '0.25']
  const operator = new mongodb.MongoClient(urlOf(port), { serverSelectionTimeoutMS: 60_000 })
  const admin = operator.db('admin')
  const server = new ServerProcess(t, {
    name: 'mongodb',
    program: serverProgram('mongodb', 'mongod'),
    args: [...storage, '--bind_ip', '127.0.0.1', '--port', String(port), '--nounixsocket', '--replSet', 'shop'],
    folder,
    stopSignal: 'SIGTERM',
    isReady: () =>
      admin.command({ ping: 1 }).then(
        () => true,
        () => false,
      ),
  })
  t.teardown(() => operator.close())
  await server.start()
  // By default, a member of a replica set waits 15 seconds for its clients before it shuts down.
  await admin.command({ setParameter: 1, shutdownTimeoutMillisForSignaledShutdown: 0 })
  await admin.command({ replSetInitiate: { _id: 'shop', members: [{ _id: 0, host }] } })
  await until('MongoDB has a primary', async () => (await admin.command({ hello: 1 }))['isWritablePrimary'] === true)
  return {
    port,
    connect: (owner, through = port) => {
      const client = new mongodb.MongoClient(urlOf(through), clientOptions)
      owner.teardown(() => client.close())
      return client.db('shop')
    },
    limitTransactions: async (owner, seconds) => {
      const { was } = await admin.command({ setParameter: 1, transactionLifetimeLimitSeconds: seconds })
      owner.teardown(() => admin.command({ setParameter: 1, transactionLifetimeLimitSeconds: was }))
    },
  }
}
