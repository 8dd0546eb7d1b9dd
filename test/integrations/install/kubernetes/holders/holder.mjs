// Holds the lock that its argument names, with default settings, until it is lost.
import { once } from 'node:events'
import { LockClient } from 'holdfast/client'

const client = new LockClient()
const lock = await client.acquire(process.argv[2])
console.log('held')
// The client does not keep the process alive.
const timer = setInterval(() => {}, 60_000)
await once(lock.signal, 'abort')
console.log('lost')
clearInterval(timer)
await client.close()
