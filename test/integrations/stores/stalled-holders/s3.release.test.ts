// Stalls the recipes of the S3 page.
import t from 'tap'
import { bucket, connectS3, startS3 } from '../s3-server.ts'
import type { S3Object, S3Objects } from '../s3-server.ts'
import { importS3Recipe } from '../scenarios/s3.ts'
import type { Adapter, Increment } from './adapter.ts'
import { startRelay } from './relay.ts'
import { storeHolder } from './store-holder.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(900_000)

const { s3, port } = await startS3(t)
const { guardedGet, guardedPut, publish } = await importS3Recipe()
const objectAt = (Key: string): S3Object => ({ Bucket: bucket, Key })

interface Pattern {
  read(client: S3Objects, resource: string, token: number): Promise<number>
  write(client: S3Objects, increment: Increment, value: number): Promise<unknown>
}

function adapter(name: string, { read, write }: Pattern): Adapter {
  return {
    name,
    blocksForMs: 0,
    readCounter: (resource) => read(s3, resource, Number.MAX_SAFE_INTEGER),
    async openHolder(t) {
      const relay = await startRelay(t, port)
      const client = connectS3(t, relay.port)
      return storeHolder(relay, async (increment) => {
        const value = await read(client, increment.resource, increment.token)
        await write(client, increment, value + increment.amount)
      })
    },
  }
}

const smallValue = adapter('a small value', {
  read: async (client, resource, token) => Number(await guardedGet(client, objectAt(resource), token)),
  write: (client, { resource, token }, value) => guardedPut(client, objectAt(resource), token, value),
})

const largeData = adapter('large data', {
  read: async (client, resource, token) => {
    const key = await guardedGet(client, objectAt(resource), token)
    if (typeof key !== 'string') return 0
    const { Body } = await client.getObject(objectAt(key))
    return Number(await Body.transformToString())
  },
  write: (client, { resource, token }, value) => publish(client, objectAt(resource), token, String(value)),
})

t.test('the recipes lose no update and block no successor', (t) => judgeGuards(t, [smallValue, largeData]))
