// Connects to a test's MongoDB with Mongoose.
import type { Test } from 'tap'
import { loadDriver } from './drivers.ts'
import { clientOptions, urlOf } from './mongodb-server.ts'
import type { MongoClient, MongoDatabase, MongoSession } from './mongodb-server.ts'

/** The current release, the oldest that restores a document before every retry, and the one before that. */
export type MongoosePackage = 'mongoose' | 'mongoose-9.12.2' | 'mongoose-9.12.1'

export interface MongooseConnection {
  readonly db: MongoDatabase
  getClient(): MongoClient
  model(name: string, schema: unknown): AccountModel
  asPromise(): Promise<MongooseConnection>
  close(): Promise<void>
}

export interface Account {
  balance: number
  save(options: { session: MongoSession }): Promise<unknown>
}

export interface AccountModel {
  new (fields: { _id: string; balance: number }): Account
  readonly db: MongooseConnection
  init(): Promise<unknown>
  findById(id: string): { session(session: MongoSession): Promise<Account> }
}

interface Mongoose {
  readonly Schema: new (fields: object) => unknown
  createConnection(url: string, options: object): MongooseConnection
}

/** Returns the model of the collection `accounts` in the database `shop`. It disconnects when the test ends. */
export async function openAccounts(t: Test, port: number, name: MongoosePackage = 'mongoose'): Promise<AccountModel> {
  const mongoose = loadDriver('mongoose', name) as Mongoose
  const connection = await mongoose.createConnection(urlOf(port), { dbName: 'shop', ...clientOptions }).asPromise()
  t.teardown(() => connection.close())
  const model = connection.model('Account', new mongoose.Schema({ _id: String, balance: Number }))
  await model.init()
  return model
}
