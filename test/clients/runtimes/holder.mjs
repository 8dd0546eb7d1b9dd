// An application that takes its first lock when it is older than the TTL, holds it for three TTLs, and prints JSON lines.
// Its argument is a `Plan` of holders.lease.release.test.ts in JSON, and the HOLDFAST_ variables configure its client.
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isMainThread, Worker, workerData } from 'node:worker_threads'

const plan = isMainThread ? JSON.parse(process.argv[2]) : workerData
await sleep(plan.ttlMs)
if (plan.inWorker && isMainThread) new Worker(new URL(import.meta.url), { workerData: plan })
else await hold(plan)

async function hold({ module, lock: name, ttlMs, onLost, inSession, blocks, endsThread }) {
  const { LockClient } = await import(module)
  const client = new LockClient({ ttlMs, onLost, followLeader: false, onTrouble: () => {} })
  const threads = []
  process.on('worker', (thread) => threads.push(thread))
  const owner = inSession ? await client.session() : client
  const lock = await owner.acquire(name)
  say({ token: lock.token })
  if (endsThread) {
    await sleep(ttlMs)
    await threads[0].terminate()
  }
  if (blocks) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3 * ttlMs)
  else await sleep(3 * ttlMs)
  const remainingMs = lock.remainingMs()
  const { holders } = await client.inspect(name)
  say({ isHeld: remainingMs > 0, isWithinTtl: remainingMs < ttlMs, isListed: holders[0]?.token === lock.token })
  await lock.release()
  // The client stays open, because its idle thread must not keep the process alive.
  if (inSession) await owner.close()
}

/** Prints synchronously, so that the line is written even if the event loop blocks next. */
function say(line) {
  writeSync(1, `${JSON.stringify(line)}\n`)
}
