// A process with unmodified Redis lock libraries, configured as the Redis guide says. It works until its stdin ends.
// redis-semaphore uses one value for all grants of a worker, so an abandoned release could delete a later one. Other
// workers send each command once, and count their failed calls and stuck keys.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { Mutex } from 'redis-semaphore'
import type * as RedlockModule from '../../../../node_modules/redlock/dist/index.js'
import type { Address } from '../../../../src/base/address.ts'
import { createRandom } from '../../../support/random.ts'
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
const workers = 12
const keys = 6
const timeoutsMs = [100, 250, 1000, 2000]

const { name, sentinels, seed }: RedisPlan = JSON.parse(process.argv[2] ?? '')
const tell = stdoutRecorder(name)
let isOver = false
process.stdin.on('end', () => (isOver = true)).resume()

await Promise.all([
  ...Array.from({ length: workers }, (_, number) => work(number)),
  ...timeoutsMs.map(workWithoutRetries),
])

function connect(options: {
  socketTimeout: number
  maxRetriesPerRequest?: number
  disableClientInfo?: boolean
}): Redis {
  return new Redis({ name: 'holdfast', sentinels: [...sentinels], sentinelCommandTimeout: 1000, ...options }).on(
    'error',
    () => {},
  )
}

async function workWithoutRetries(socketTimeout: number): Promise<void> {
  const random = createRandom(`${seed}/once/${socketTimeout}`)
  // A node expects a client that calls itself ioredis to resend.
  const redis = connect({ socketTimeout, maxRetriesPerRequest: 0, disableClientInfo: true })
  const observer = connect({ socketTimeout: 2000 })
  while (!isOver) {
    const key = `once:${randomUUID()}`
    const fail = (): 'failed' => (tell({ kind: 'failedKeyCall', key }), 'failed')
    const acquired = await redis.set(key, name, 'PX', ttlMs, 'NX').catch(fail)
    await pause(random.between(0, 400))
    const released = await redis.call('DELEX', key, 'IFEQ', name).catch(fail)
    if (acquired !== 'failed' && released !== 'failed') continue
    await pause(ttlMs / 2)
    if ((await observer.exists(key).catch(() => 0)) === 1) tell({ kind: 'stuckKey', key })
  }
  redis.disconnect()
  observer.disconnect()
}

async function work(number: number): Promise<void> {
  const random = createRandom(`${seed}/${number}`)
  const lock = `redis-${number % keys}`
  const key = `mutex:${lock}`
  // Redlock draws a new value for each grant, so its timeout may be shorter than a partition that no node notices.
  const usesRedlock = number % 4 === 3
  const socketTimeout = usesRedlock ? random.pick(timeoutsMs) : 2000
  const redis = connect({ socketTimeout })
  const tryAcquire = usesRedlock ? withRedlock(redis, key) : withMutex(redis, lock)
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
      if (isReleased && socketTimeout >= 1500 && (await redis.get(key).catch(() => null)) === held.value)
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
