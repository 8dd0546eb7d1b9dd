// Runs callers that share one client. ../driver-process.ts describes the input and the output. An extra first argument
// is the URL of the module of Holdfast's client.
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import type * as clientLibrary from '../../../src/client/index.ts'
import type { DriverLoad, DriverResult } from '../driver-process.ts'

interface HeldLock {
  release(): Promise<unknown>
}

interface Locker {
  /** The TTL applies only to Holdfast's locks without a session. */
  acquire(name: string, options?: { readonly ttlMs: number }): Promise<HeldLock>
  close(): unknown
}

const longTtlMs = 600_000

const [moduleUrl = '', library, ...addresses] = process.argv.slice(2)
const locker = await connect()

async function connect(): Promise<Locker> {
  if (library === 'zookeeper') return connectZooKeeper()
  if (library === 'etcd') return connectEtcd()
  const { LockClient }: typeof clientLibrary = await import(moduleUrl)
  const client = new LockClient({ endpoints: addresses })
  if (library === 'holdfast') return client
  const session = await client.session({ ttlMs: longTtlMs })
  return {
    acquire: (name) => session.acquire(name),
    async close() {
      await session.close()
      await client.close()
    },
  }
}

async function connectZooKeeper(): Promise<Locker> {
  const { openZooKeeperLocks } = await import('../node-zookeeper-client.ts')
  const locks = openZooKeeperLocks(addresses)
  const prepared = new Map<string, Promise<unknown>>()
  return {
    async acquire(name) {
      await prepared.getOrInsertComputed(name, () => locks.prepare(`/${name}`))
      return locks.acquire(`/${name}`)
    },
    close: () => locks.close(),
  }
}

/** The lock of `etcd3` cannot wait, so its loads must not be contended. */
async function connectEtcd(): Promise<Locker> {
  const { openEtcd3 } = await import('../etcd3.ts')
  const client = openEtcd3(addresses)
  return { acquire: (name) => client.lock(name).acquire(), close: () => client.close() }
}

async function pair(name: string): Promise<void> {
  const lock = await locker.acquire(name)
  await lock.release()
}

async function holdAndRelease(prefix: string, count: number): Promise<void> {
  const locks: HeldLock[] = []
  for (let number = 0; number < count; number++)
    locks.push(await locker.acquire(`${prefix}-${number}`, { ttlMs: longTtlMs }))
  for (const lock of locks) await lock.release()
}

async function run(load: DriverLoad): Promise<DriverResult> {
  const { callers, prefix, isContended, locksPerCaller, seconds, startAtMs, pairsPerSecond } = load
  const cpuBefore = process.cpuUsage()
  const start = performance.now() + (startAtMs === undefined ? 0 : startAtMs - Date.now())
  const latenciesMs: number[] = []
  const pairsPerTurn = locksPerCaller ?? 1
  const dueTimeOf = (caller: number, turn: number): number =>
    pairsPerSecond === undefined
      ? Math.max(start, performance.now())
      : start + ((turn * callers + caller) * 1000) / pairsPerSecond
  const repeat = async (name: string, caller: number): Promise<void> => {
    for (let turn = 0; ; turn++) {
      const dueAt = dueTimeOf(caller, turn)
      if (turn > 0 && dueAt >= start + seconds * 1000) return
      // A timer can fire up to a millisecond early.
      for (let now = performance.now(); now < dueAt; now = performance.now()) await pause(Math.ceil(dueAt - now))
      await (locksPerCaller === undefined ? pair(name) : holdAndRelease(name, locksPerCaller))
      const latencyMs = (performance.now() - dueAt) / pairsPerTurn
      for (let done = 0; done < pairsPerTurn; done++) latenciesMs.push(latencyMs)
    }
  }
  const names = Array.from({ length: callers }, (_, n) => (isContended ? `${prefix}/one` : `${prefix}/client-${n}`))
  await Promise.all(names.map(repeat))
  const { user, system } = process.cpuUsage(cpuBefore)
  return { seconds: (performance.now() - start) / 1000, cpuMicros: user + system, latenciesMs }
}

for await (const line of createInterface(process.stdin)) console.log(JSON.stringify(await run(JSON.parse(line))))
await locker.close()
