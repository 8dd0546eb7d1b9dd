// The workload of all-clients.release.test.ts in Node.js. Its first argument is the module of the client.
import { appendFileSync, existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import type * as Client from '../../../../src/client/index.ts'

const [module = '', name = '', ttlSeconds] = process.argv.slice(2)
const { LockClient }: typeof Client = await import(module)

function record(event: string, token: number): void {
  appendFileSync('ledger', `${name} ${event} ${token}\n`)
}

await using client = new LockClient({ ttlMs: Number(ttlSeconds) * 1000 })
await client.withLock(name, async ({ lock }) => {
  while (!existsSync('stop')) {
    await client.withLock('turn', async ({ token }) => {
      record('enters', token)
      await setTimeout(100)
      record('leaves', token)
    })
  }
  lock.assertHeld()
})
