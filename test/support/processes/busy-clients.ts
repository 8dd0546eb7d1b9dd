// A program with several clients, each of which holds one short lock after another and then checks that a last lock is
// still renewed. It prints the errors as a JSON array. Arguments: URL, the number of clients, and how long to take locks.
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from '../../../src/client/index.ts'

const [url = '', clients = '', forMs = ''] = process.argv.slice(2)
const endsAt = performance.now() + Number(forMs)
const ttlMs = 9000
const errors: string[] = []

async function work(name: string): Promise<void> {
  await sleep(1000 * Math.random())
  await using client = new LockClient({ endpoints: [url], ttlMs, onTrouble: () => {} })
  while (performance.now() < endsAt) {
    // Release just as the first renewal is due, so that both threads are busy with the same lease.
    const dueAt = performance.now() + ttlMs / 3
    await client.withLock(name, () => sleep(Math.max(0, dueAt - performance.now()) + 15 * Math.random()))
    await sleep(200)
  }
  await client.withLock(name, async ({ lock, signal }) => {
    for (let before = Infinity; lock.remainingMs() <= before; await sleep(100, null, { signal }))
      before = lock.remainingMs()
  })
}

await Promise.all(
  Array.from({ length: Number(clients) }, (_, n) =>
    work(`${process.pid}/${n}`).catch((error) => errors.push(error.message)),
  ),
)
console.log(JSON.stringify(errors))
