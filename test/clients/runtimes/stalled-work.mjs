// An application whose work blocks the event loop beyond its maximum hold time, and then closes its client. It prints one
// JSON line for each form of work. Its argument is the module of the client.
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const { LockClient } = await import(process.argv[2])
const maxHoldMs = 3000
const options = { ttlMs: maxHoldMs, maxHoldMs }
const onError = () => {}

const forms = {
  withLock: (client, name, work) => client.withLock(name, options, work).catch(onError),
  withLocks: (client, name, work) => client.withLocks([name], options, work).catch(onError),
  lead: (client, name, work) => client.lead(name, { ...options, onError }, work),
  partitions: (client, name, work) => client.partitions(name, 1, { maxHoldMs, onError }, work),
}

for (const [form, start] of Object.entries(forms)) {
  const client = new LockClient({ followLeader: false, onTrouble: onError })
  await new Promise((resolve) =>
    start(client, `stalled-${process.pid}-${form}`, async ({ signal }) => {
      const combined = AbortSignal.any([signal])
      const sleeping = sleep(600_000, null, { signal }).catch(({ name }) => name)
      const before = signal.aborted
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, maxHoldMs)
      const seen = { form, before, thrown: codeThrownBy(signal), combined: combined.aborted, sleep: await sleeping }
      await client.close()
      writeSync(1, `${JSON.stringify(seen)}\n`)
      resolve()
    }),
  )
}

function codeThrownBy(signal) {
  try {
    signal.throwIfAborted()
    return null
  } catch (error) {
    return error.code
  }
}
