// One replica of an application that uses locks, a busy semaphore, elections with metadata, a schedule and partitions. Its
// argument is its number, from 0 to 2. It prints a line for each piece of work. SIGTERM closes the client, and SIGUSR2
// makes the job and one partition fail from then on.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from '../../../../src/client/index.ts'

const number = Number(process.argv[2])
const client = new LockClient({ timeoutMs: 60_000 })
const stopping = new AbortController()
let isBroken = false
const breakage = once(process, 'SIGUSR2').then(() => (isBroken = true))
process.once('SIGTERM', () => {
  stopping.abort()
  void client.close()
})

function onError(error: unknown): void {
  if (!stopping.signal.aborted) console.log(`error: ${String(error)}`)
}

async function repeat(task: () => Promise<unknown>): Promise<void> {
  while (!stopping.signal.aborted) {
    await task().catch(onError)
    await sleep(100)
  }
}

// The first calls open the connections, so that the others do not each start a TLS handshake.
await client.withLock(`billing/startup/${number}`, () => client.leader('billing/coordinator-0')).catch(onError)

void repeat(() => client.withLock('billing/ledger', { waitMs: Infinity }, () => sleep(1000)))

// Three replicas with five calls each keep a backlog of eight seconds.
for (let call = 0; call < 5; call++)
  void repeat(() => client.withLock('billing/partner-api', { limit: 3, waitMs: Infinity }, () => sleep(2000)))

// Each replica leads one election and stands by in the others, which looks like a cycle of waiters.
for (const election of [0, 1, 2]) {
  const name = `billing/coordinator-${election}`
  const campaign = async (): Promise<void> => {
    while (election !== number && (await client.leader(name)) === null) await sleep(1000)
    await client.lead(name, { value: `replica-${number}`, metadata: { zone: 'a' } }, ({ signal }) =>
      once(signal, 'abort'),
    )
  }
  campaign().catch(onError)
}

const everyFiveSeconds = (after: Date): Date => new Date((Math.floor(after.getTime() / 5000) + 1) * 5000)
client.schedule('billing/invoices', everyFiveSeconds, { maxAttempts: 1, onError }, () => {
  if (isBroken) throw new Error('the template is missing')
  console.log('run')
})

client.partitions('billing/outbox', 6, { onError }, async ({ partition, signal }) => {
  console.log('partition')
  await Promise.race([once(signal, 'abort'), ...(partition === 0 ? [breakage] : [])])
  if (!signal.aborted) throw new Error('the message is malformed')
})
