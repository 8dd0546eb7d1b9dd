// The overload benchmark's burst from real clients, as after a deployment. A new Node.js, Python and Go process each take
// 500 locks within three seconds, and keep them. Each process gets a `HolderLoad` as JSON, and prints `granted MS` with the
// duration of each acquire, and `lost` for each lost lease.
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { startAccessCluster } from '../access-cluster.ts'
import type { Access } from '../access-cluster.ts'
import type { Build } from '../builds.ts'
import type { Figures } from '../report.ts'
import { installProgram, startProgram } from './programs.ts'

export interface HolderLoad {
  readonly prefix: string
  readonly locks: number
  /** The time between the starts of two acquires. */
  readonly intervalMs: number
  readonly ttlMs: number
  /** Only in Go. Default: all locks share one client. */
  readonly hasClientPerLock?: boolean
}

const languages = ['Node.js', 'Python', 'Go'] as const
const load = { locks: 500, intervalMs: 6, ttlMs: 10_000 }
const sampleMs = 20_000

export function installHolders(build: Build): void {
  for (const language of languages) installProgram({ kind: 'holder', language }, build)
}

export async function sampleHolderBurst(access: Access, build: Build): Promise<Figures> {
  await using cluster = await startAccessCluster(access, build)
  const before = await cluster.leader()
  const outputs = languages.map(async (language) => {
    const own: HolderLoad = { prefix: `bench/${language}`, ...load }
    const options = { build, variables: cluster.variables }
    const holder = startProgram({ kind: 'holder', language }, [JSON.stringify(own)], options)
    const output = text(holder.stdout)
    await sleep(sampleMs)
    if (!holder.kill('SIGKILL')) throw new Error(`the ${language} holder has exited`)
    return output
  })
  const lines = (await Promise.all(outputs)).flatMap((output) => output.split('\n'))
  const acquiresMs = lines.filter((line) => line.startsWith('granted ')).map((line) => Number(line.split(' ')[1]))
  const after = await cluster.leader()
  return {
    'lost leases': [lines.filter((line) => line === 'lost').length, ''],
    elections: [after.term - before.term, ''],
    'slowest call': [Math.max(0, ...acquiresMs), 'ms'],
    granted: [(100 * acquiresMs.length) / (languages.length * load.locks), '%'],
  }
}
