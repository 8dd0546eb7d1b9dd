// Tests the redis-py recipe of the Redis page together with the Node.js guard.
import t from 'tap'
import { guardedCommands, hashTag } from '../../../src/guard/index.ts'
import { run } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { recipeCode } from './copied-code.ts'
import { pythonWithDrivers } from './drivers.ts'
import { startRedis, unusualNames } from './redis-server.ts'

t.setTimeout(300_000)

const token = 1_798_950_000_000_012

/** Calls `ship` for each name with each token, and prints the code of each rejection, or `shipped`. */
const program = `${recipeCode('redis', { heading: 'Other languages', language: 'python' })}
import json, sys, types
import redis

client, port, names, tokens = json.loads(sys.argv[1])
connection = getattr(redis, client)(host="127.0.0.1", port=port)
for name in names:
    for token in tokens:
        try:
            ship(connection, types.SimpleNamespace(name=name, token=token))
            print("shipped")
        except redis.ResponseError as error:
            print(str(error).split()[0])
`

for (const client of ['Redis', 'RedisCluster']) {
  t.test(`with ${client}, holders in Python and in Node.js fence each other under every name`, async (t) => {
    const isCluster = client === 'RedisCluster'
    const server = await startRedis(t, { isCluster })
    const redis = isCluster ? server.connectCluster() : server.connect()
    const read = (resource: string, token: number): Promise<unknown[]> =>
      guardedCommands(redis, { resource, token, commands: [['GET', { key: `${hashTag(resource)}:state` }]] })
    for (const resource of unusualNames) await read(resource, token)

    const input = JSON.stringify([client, server.port, unusualNames, [0, token - 1, token + 1]])
    const output = await run([pythonWithDrivers, '-c', program, input], root)
    t.equal(output, 'LK400\nLK412\nshipped\n'.repeat(unusualNames.length))
    for (const resource of unusualNames) {
      await t.rejects(read(resource, token), { code: 'token_stale' }, resource)
      t.same(await read(resource, token + 1), ['shipped'])
    }
  })
}
