// A process with unmodified Redis lock libraries, configured as the Redis guide says. It works until its stdin ends.
// redis-semaphore uses one value for all grants of a worker, so an abandoned release could delete a later one.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { Mutex } from 'redis-semaphore'
import type * as RedlockModule from '../../../node_modules/redlock/dist/index.js'
import type { Address } from '../../../src/base/address.ts'
import { createRandom } from '../../sim/engine/random.ts'
import { instant } from './instant.ts'
import { stdoutRecorder } from './records.ts'

export interface RedisPlan {
  readonly name: string
  readonly sentinels: readonly Address[]
  readonly seed: string
}

interface HeldKey {
  readonly value: string
  release(): Promise<unknown>
}

// The package's `exports` field hides its type declarations from a plain import.
const { default: Redlock }: typeof RedlockModule = createRequire(import.meta.url)('redlock')
const ttlMs = 8000
const [workers, keys] = [12, 6]

const { name, sentinels, seed }: RedisPlan = JSON.parse(process.argv[2] ?? '')
const tell = stdoutRecorder(name)
let isOver = false
process.stdin.on('end', () => (isOver = true)).resume()

await Promise.all(Array.from({ length: workers }, (_, number) => work(number)))

async function work(number: number): Promise<void> {
  const random = createRandom(`${seed}/${number}`)
  const lock = `redis-${number % keys}`
  const key = `mutex:${lock}`
  const redis = new Redis({
    name: 'holdfast',
    sentinels: [...sentinels],
    sentinelCommandTimeout: 1000,
    socketTimeout: 2000,
  })
  redis.on('error', () => {})
  const tryAcquire = number % 4 === 3 ? withRedlock(redis, key) : withMutex(redis, lock)
  while (!isOver) {
    const sentAt = instant()
    // The libraries throw during an outage, and Redlock also if the lock is held.
    const held = await tryAcquire().catch(() => null)
    if (held !== null) {
      const since = instant()
      await pause(random.pick([20, 200, 200, 4000]))
      tell({ kind: 'heldKey', key, since, until: Math.min(instant(), sentAt + ttlMs) })
      const isReleased = await held.release().then(
        () => true,
        () => false,
      )
      await pause(random.pick([0, 0, 200, 3000]))
      if (isReleased && (await redis.get(key).catch(() => null)) === held.value)
        tell({ kind: 'strange', what: `S4: ${key} came back after it was released` })
    } else await pause(random.between(100, 300))
  }
  redis.disconnect()
}

function withMutex(redis: Redis, lock: string): () => Promise<HeldKey | null> {
  const options = { identifier: randomUUID(), lockTimeout: ttlMs, acquireAttemptsLimit: 1, refreshInterval: 0 }
  return async () => {
    const mutex = new Mutex(redis, lock, options)
    return (await mutex.tryAcquire()) ? { value: options.identifier, release: () => mutex.release() } : null
  }
}

function withRedlock(redis: Redis, key: string): () => Promise<HeldKey> {
  const redlock = new Redlock([redis], { retryCount: 0 })
  return () => redlock.acquire([key], ttlMs)
}
