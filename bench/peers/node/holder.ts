// Takes many locks and keeps them. ../holder-burst.ts describes the argument and the output. An extra first argument is
// the URL of the client's module.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as clientLibrary from '../../../src/client/index.ts'
import type { HolderLoad } from '../holder-burst.ts'

const [moduleUrl = '', load = ''] = process.argv.slice(2)
const { LockClient }: typeof clientLibrary = await import(moduleUrl)
const { prefix, locks, intervalMs, ttlMs }: HolderLoad = JSON.parse(load)
const client = new LockClient({ ttlMs })

async function hold(position: number): Promise<void> {
  await sleep(position * intervalMs)
  const calledAt = performance.now()
  const { signal } = await client.acquire(`${prefix}/${position}`)
  console.log(`granted ${performance.now() - calledAt}`)
  if (!signal.aborted) await once(signal, 'abort')
  console.log('lost')
}

for (let position = 0; position < locks; position++) hold(position).catch((error) => console.error(String(error)))
await once(process.stdin.resume(), 'end')
process.exit()
