// A program that holds a lock and never returns to the event loop. It prints `working`. With `onLost: 'abort'` it polls
// `assertHeld`, and when that throws it prints `told` and the end reason, and exits. Otherwise it never checks the
// lock. Arguments: URL, lock, how to acquire it, and `onLost`.
import { writeSync } from 'node:fs'
import { isHoldfastError, LockClient } from '../../../src/client/index.ts'
import type { Lock } from '../../../src/client/index.ts'

const [url = '', name = '', how = '', given = ''] = process.argv.slice(2)
const onLost = given === 'kill' || given === 'exit' ? given : 'abort'
// The holder learns of a revocation at its next renewal, after a third of the TTL.
const client = new LockClient({ endpoints: [url], ttlMs: 36_000, onLost, onTrouble: () => {} })

function work(lock: Lock): void {
  writeSync(1, 'working\n')
  try {
    for (;;) {
      if (onLost === 'abort') lock.assertHeld()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    }
  } catch (error) {
    writeSync(
      1,
      `told ${isHoldfastError(error) && error.code === 'lock_lost' ? error.details.endedBy : String(error)}\n`,
    )
    process.exit(0)
  }
}

if (how === 'once') await client.once(name, 'tonight', ({ lock }) => work(lock))
else if (how === 'elect') work(await client.elect(name).elected())
else if (how === 'session') work(await (await client.session()).acquire(name))
else work(await client.acquire(name))
