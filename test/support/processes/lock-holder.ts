// A program that holds a lock and takes commands on stdin: `block 3000` blocks its event loop for that long, and `look`
// prints the lock's state. It prints JSON lines. Arguments: URL, lock, TTL in milliseconds, `onLost`, and how long to
// block right after acquiring.
import { writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { LockClient } from '../../../src/client/index.ts'
import type { Lock, OnLost } from '../../../src/client/index.ts'

const [url = '', name = '', ttl = '', how = 'abort', atOnceMs = '0'] = process.argv.slice(2)
const onLost: OnLost = how === 'kill' || how === 'exit' ? how : 'abort'
// Suppress connection warnings, because the tests cause them deliberately and read the output.
const onTrouble = (): void => {}
const client = new LockClient({ endpoints: [url], ttlMs: Number(ttl), onLost, followLeader: false, onTrouble })
const lock = await client.acquire(name)
if (Number(atOnceMs) > 0) {
  say({ held: lock.token })
  block(Number(atOnceMs))
}
process.on('exit', (code) => say({ exits: code, ...seen(lock) }))
lock.signal.addEventListener('abort', () => say({ aborted: true }))
if (Number(atOnceMs) === 0) say({ held: lock.token })

for await (const line of createInterface(process.stdin)) {
  const [verb, ms] = line.split(' ')
  if (verb === 'block') block(Number(ms))
  if (verb === 'look') say(seen(lock))
}

/** Blocks the event loop and prints the state of the lock immediately afterwards. */
function block(forMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs)
  say({ blocked: true, ...seen(lock) })
}

/** Reads the lock's state. `assertHeld` comes first, as in user code, and must be correct without any earlier call. */
function seen(held: Lock): { readonly isHeld: boolean; readonly isAborted: boolean; readonly remainingMs: number } {
  let isHeld = true
  try {
    held.assertHeld()
  } catch {
    isHeld = false
  }
  return { isHeld, isAborted: held.signal.aborted, remainingMs: held.remainingMs() }
}

/** Prints synchronously, so that the line is written even if the event loop blocks next. */
function say(line: object): void {
  writeSync(1, `${JSON.stringify(line)}\n`)
}
