// Runs closed-loop callers that share one client. ../driver-process.ts describes the input and the output. An extra first
// argument is the URL of the client's module.
import { createInterface } from 'node:readline'
import type * as clientLibrary from '../../../src/client/index.ts'
import type { DriverLoad, DriverResult } from '../driver-process.ts'

const [moduleUrl = '', _library, ...endpoints] = process.argv.slice(2)
const { LockClient }: typeof clientLibrary = await import(moduleUrl)
const client = new LockClient({ endpoints })

async function run({ callers, prefix, isContended, seconds }: DriverLoad): Promise<DriverResult> {
  const cpuBefore = process.cpuUsage()
  const began = performance.now()
  const latenciesMs: number[] = []
  const repeat = async (name: string): Promise<void> => {
    do {
      const calledAt = performance.now()
      const lock = await client.acquire(name)
      await lock.release()
      latenciesMs.push(performance.now() - calledAt)
    } while (performance.now() < began + seconds * 1000)
  }
  const names = Array.from({ length: callers }, (_, n) => (isContended ? `${prefix}/one` : `${prefix}/client-${n}`))
  await Promise.all(names.map(repeat))
  const { user, system } = process.cpuUsage(cpuBefore)
  return { seconds: (performance.now() - began) / 1000, cpuMicros: user + system, latenciesMs }
}

for await (const line of createInterface(process.stdin)) console.log(JSON.stringify(await run(JSON.parse(line))))
await client.close()
