// Runs closed-loop callers that share one client. ../driver-process.ts describes the input and the output. An extra first
// argument is the URL of the client's module.
import { createInterface } from 'node:readline'
import type * as clientLibrary from '../../../src/client/index.ts'
import type { DriverLoad, DriverResult } from '../driver-process.ts'

const longTtlMs = 600_000

const [moduleUrl = '', library, ...endpoints] = process.argv.slice(2)
const { LockClient }: typeof clientLibrary = await import(moduleUrl)
const client = new LockClient({ endpoints })
const session = library === 'holdfast-session' ? await client.session({ ttlMs: longTtlMs }) : null

async function pair(name: string): Promise<void> {
  const lock = await client.acquire(name)
  await lock.release()
}

async function holdAndRelease(prefix: string, count: number): Promise<void> {
  const locks: clientLibrary.ClientLock[] = []
  for (let number = 0; number < count; number++) {
    const name = `${prefix}-${number}`
    locks.push(await (session === null ? client.acquire(name, { ttlMs: longTtlMs }) : session.acquire(name)))
  }
  for (const lock of locks) await lock.release()
}

async function run({ callers, prefix, isContended, locksPerCaller, seconds }: DriverLoad): Promise<DriverResult> {
  const cpuBefore = process.cpuUsage()
  const began = performance.now()
  const latenciesMs: number[] = []
  const pairsPerTurn = locksPerCaller ?? 1
  const repeat = async (name: string): Promise<void> => {
    do {
      const calledAt = performance.now()
      await (locksPerCaller === undefined ? pair(name) : holdAndRelease(name, locksPerCaller))
      const latencyMs = (performance.now() - calledAt) / pairsPerTurn
      for (let done = 0; done < pairsPerTurn; done++) latenciesMs.push(latencyMs)
    } while (performance.now() < began + seconds * 1000)
  }
  const names = Array.from({ length: callers }, (_, n) => (isContended ? `${prefix}/one` : `${prefix}/client-${n}`))
  await Promise.all(names.map(repeat))
  const { user, system } = process.cpuUsage(cpuBefore)
  return { seconds: (performance.now() - began) / 1000, cpuMicros: user + system, latenciesMs }
}

for await (const line of createInterface(process.stdin)) console.log(JSON.stringify(await run(JSON.parse(line))))
await session?.close()
await client.close()
