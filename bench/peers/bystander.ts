// The bystander of the overload benchmark. It has a thread of its own, so that sending a burst does not delay it. It posts
// one message when it holds its leases, and responds to the next message with its report.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { openLease } from './lease-drivers.ts'
import type { Lease, LeaseOptions } from './lease-drivers.ts'

export interface BystanderReport {
  readonly lostLeases: number
  readonly slowestMs: number
}

const ttlsMs = [3000, 5000, 5000, 5000, 10_000]
const callEveryMs = 250
const retryMs = 100

const target: Pick<LeaseOptions, 'system' | 'address'> = workerData
const open = (ttlMs: number): Promise<Lease> => openLease({ ...target, ttlMs, isPipelined: false })

async function untilSuccess(attempt: () => Promise<boolean>): Promise<void> {
  while (!(await attempt().catch(() => false))) await sleep(retryMs)
}

/** Returns a function that tells whether the lease has ever been past its deadline, at which a holder must stop. */
async function hold(ttlMs: number, position: number): Promise<() => boolean> {
  const lease = await open(ttlMs)
  await untilSuccess(lease.prepareAcquire([`held-${position}`]))
  let deadline = Infinity
  let wasLost = false
  const isLost = (): boolean => (wasLost ||= performance.now() > deadline)
  const renew = async (): Promise<boolean> => {
    const sentAt = performance.now()
    if (!(await lease.renew())) return false
    if (!isLost()) deadline = sentAt + ttlMs
    return true
  }
  await untilSuccess(renew)
  void (async () => {
    for (;;) await sleep(ttlMs / 3).then(() => untilSuccess(renew))
  })()
  return isLost
}

const leases = await Promise.all(ttlsMs.map(hold))
const caller = await open(600_000)
let slowestMs = 0
let calledAt = Infinity
void (async () => {
  for (let count = 0; ; count++, await sleep(callEveryMs)) {
    calledAt = performance.now()
    // An attempt with an unknown outcome may have taken its lock, so each one has another.
    await untilSuccess(() => caller.prepareAcquire([`steady-${count++}`])())
    slowestMs = Math.max(slowestMs, performance.now() - calledAt)
    calledAt = Infinity
  }
})()

if (parentPort === null) throw new Error('the bystander must run in a worker thread')
parentPort.postMessage('ready')
await once(parentPort, 'message')
parentPort.postMessage({
  lostLeases: leases.filter((isLost) => isLost()).length,
  slowestMs: Math.max(slowestMs, performance.now() - calledAt),
} satisfies BystanderReport)
