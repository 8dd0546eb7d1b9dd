// A worker that shares 64 partitions and schedules a job, for test/system/cluster/rolling-deployment.release.test.ts. It prints what it
// starts and stops as JSON lines. The job runs until SIGUSR2, and SIGTERM closes the client. Arguments: the time at which
// the job is due, and `catchUpMs`.
import { once } from 'node:events'
import { LockClient } from '../../../src/client/index.ts'

const [dueAt = 0, catchUpMs = 0] = process.argv.slice(2).map(Number)
// Workers stop gracefully, so nothing waits for a TTL. A short one could expire on a busy machine.
const client = new LockClient({ ttlMs: 300_000 })

function say(line: object): void {
  // All processes of a machine share this clock.
  console.log(JSON.stringify({ at: Number(process.hrtime.bigint() / 1000n), ...line }))
}

const onError = (error: unknown): void => say({ event: 'error', error: String(error) })
const finished = once(process, 'SIGUSR2')
process.once('SIGTERM', () => void client.close())

client.partitions('orders', 64, { onError }, async ({ partition, token, signal }) => {
  say({ event: 'start', task: partition, token })
  await once(signal, 'abort')
  say({ event: 'stop', task: partition, token })
})

const daily = (after: Date) => new Date(dueAt + (Math.floor((after.getTime() - dueAt) / 86_400_000) + 1) * 86_400_000)
client.schedule('report', daily, { catchUpMs, onError, drainMs: 0 }, async ({ token, signal }) => {
  say({ event: 'start', task: 'report', token })
  await Promise.race([finished, once(signal, 'abort')])
  say({ event: 'stop', task: 'report', token })
})
