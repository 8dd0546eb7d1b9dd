// A worker that shares 24 partitions, for test/system/cluster/crash-loop.release.test.ts. It prints how many it runs, at its start and
// after every change.
import { once } from 'node:events'
import { LockClient } from '../../../src/client/index.ts'

let running = 0
console.log(String(running))
new LockClient().partitions('orders', 24, async ({ signal }) => {
  console.log(String(++running))
  await once(signal, 'abort')
  console.log(String(--running))
})
