// One of several workers that share the partitions of a queue. One session holds all of a worker's locks, so one
// renewal keeps them all. Progress is stored in a guarded file per partition, which rejects writes from a worker that
// has lost its lock. Arguments: name, directory, number of partitions.
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from 'holdfast/client'
import { guardedRead, guardedReplace } from 'holdfast/guard'
import { endpoints } from '../endpoints.js'
import { say } from '../processes.js'

const itemsPerPartition = 30
/** The error codes that a worker sees after a pause longer than its TTL. It then starts over with a new session. */
const losses = new Set(['lock_lost', 'session_ended', 'token_stale'])
const [name, folder, count] = process.argv.slice(2)
const client = new LockClient({ endpoints, ttlMs: 2000, owner: name })
let session = await client.session()

// Every worker tries every partition but holds only one at a time. This spreads the work, and lets any free worker take
// over the partitions of a dead one.
const partitions = Array.from({ length: Number(count) }, (_, number) => `partition-${number}`)
let left = [...partitions]
while (left.length > 0) {
  try {
    const lock = await firstFree(left)
    if (lock === null) await sleep(100)
    else left = (await workThrough(lock)) ? left.filter((partition) => partition !== lock.name) : left
  } catch (error) {
    if (!losses.has(error.code)) throw error
    say({ lost: session.id })
    session = await client.session()
  }
}
await client.close()
say({ done: true })

async function firstFree(names) {
  for (const partition of names) {
    const lock = await session.tryAcquire(partition)
    if (lock !== null) return lock
  }
  return null
}

/** Returns whether the partition is finished. */
async function workThrough(lock) {
  const { name: partition, token, signal } = lock
  const file = { path: `${folder}/${partition}.json`, token }
  // Reading with this fencing token fences off all former holders: their writes are rejected from now on.
  const items = JSON.parse((await guardedRead(file)) ?? '[]')
  const from = items.length
  while (items.length < itemsPerPartition && !signal.aborted) {
    await sleep(10)
    items.push({ item: items.length, by: name })
    await guardedReplace(file, JSON.stringify(items))
    if (items.length === from + 5) say({ works: partition, from })
  }
  const isDone = items.length === itemsPerPartition
  await lock.release()
  return isDone
}
