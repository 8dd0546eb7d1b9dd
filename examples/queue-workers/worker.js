// One of several workers that share the partitions of a queue. Progress is stored in a guarded file per partition, which
// rejects writes from a worker that has lost the partition. Arguments: name, directory, number of partitions.
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from 'holdfast/client'
import { guardedRead, guardedReplace } from 'holdfast/guard'
import { endpoints } from '../endpoints.js'
import { say } from '../processes.js'

const [name, directory, count] = process.argv.slice(2)
const client = new LockClient({ endpoints, ttlMs: 2000, owner: name })

client.partitions('queue', Number(count), consume, {
  onError: (error, partition) => say({ error: error.code, partition }),
})
// Closing hands over each partition as soon as its work has returned.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void client.close())

async function consume({ partition, token, signal }) {
  const file = { path: `${directory}/partition-${partition}.json`, token }
  // Reading with this fencing token fences off all former workers: their writes are rejected from now on.
  const items = JSON.parse((await guardedRead(file)) ?? '[]')
  say({ started: partition, from: items.length })
  try {
    while (!signal.aborted) {
      items.push({ item: items.length, by: name })
      await guardedReplace(file, JSON.stringify(items))
      await sleep(100)
    }
  } finally {
    say({ stopped: partition })
  }
}
