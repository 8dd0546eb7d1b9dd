// `npm run bench -- allocations` counts the bytes allocated and the system calls made per pair. Unlike times, these
// counts repeat on a busy machine, so they show small differences between builds.
//
// The load is fixed: all callers of one `LockClient` acquire a lock at once, and then all release it. In a closed loop
// the size of the batches, and with it the cost of a pair, would depend on timing.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type * as clientLibrary from '../src/client/index.ts'
import { startCounting, stopCounting } from './allocation-probe.ts'
import type { BytesByModule } from './allocation-probe.ts'
import { compiledFile } from './builds.ts'
import type { Build } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import type { Node } from './cluster.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'

const callers = 64
const waves = 200
/** The JIT compiler removes allocations, so it must have finished before the counting starts. */
const warmUpWaves = 400
const probe = new URL('allocation-probe.js', import.meta.url).href

export async function measureAllocations({ builds, rounds }: Settings, collector: Collector): Promise<void> {
  for (const build of builds) {
    await using cluster = await BenchCluster.start(3, { build, preload: probe })
    const leader = await cluster.leader()
    await using client = await connect(build, leader)
    await runWaves(client, warmUpWaves)
    for (let round = 0; round < rounds; round++) {
      const followers = cluster.nodes.filter((node) => node !== leader)
      const counters = {
        client: await countClient(),
        leader: await countNodes([leader]),
        'both followers': await countNodes(followers),
      }
      await runWaves(client, waves)
      for (const [role, stop] of Object.entries(counters)) collector.add(`${role}, ${build.name}`, await stop())
    }
  }
}

async function connect(build: Build, { http: { host, port } }: Node): Promise<clientLibrary.LockClient> {
  const { LockClient }: typeof clientLibrary = await import(pathToFileURL(compiledFile(build, 'client/index.js')).href)
  return new LockClient({ endpoints: [`http://${host}:${port}`] })
}

async function runWaves(client: clientLibrary.LockClient, count: number): Promise<void> {
  const names = Array.from({ length: callers }, (_, number) => `bench/client-${number}`)
  for (let wave = 0; wave < count; wave++) {
    const locks = await Promise.all(names.map((name) => client.acquire(name)))
    await Promise.all(locks.map((lock) => lock.release()))
  }
}

/** Starts counting, and returns the function that stops it. */
async function countClient(): Promise<() => Promise<Figures>> {
  await startCounting()
  const before = systemCalls([process.pid])
  return async () => figuresOf(systemCalls([process.pid]) - before, [await stopCounting()])
}

async function countNodes(nodes: readonly Node[]): Promise<() => Promise<Figures>> {
  const pids = nodes.map(({ process }) => process.pid)
  await Promise.all(nodes.map((node) => ask(node, 'start')))
  const before = systemCalls(pids)
  return async () => figuresOf(systemCalls(pids) - before, await Promise.all(nodes.map((node) => ask(node, 'stop'))))
}

async function ask({ process }: Node, message: 'start' | 'stop'): Promise<BytesByModule> {
  process.send(message)
  const [bytes]: readonly BytesByModule[] = await once(process, 'message')
  return bytes ?? {}
}

/** Linux counts the reads and writes of all threads, including those that wake another thread. */
function systemCalls(pids: readonly (number | undefined)[]): number {
  const counts = pids.flatMap((pid) => [...readFileSync(`/proc/${pid}/io`, 'utf8').matchAll(/^sysc[rw]: (\d+)$/gm)])
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}

function figuresOf(calls: number, profiles: readonly BytesByModule[]): Figures {
  const pairs = callers * waves
  const entries = profiles.flatMap((bytes) => Object.entries(bytes))
  const bytesIn = (modules: RegExp): number =>
    entries.reduce((sum, [module, bytes]) => sum + (modules.test(module) ? bytes : 0), 0) / pairs
  return {
    allocated: [bytesIn(/./), 'B/pair'],
    'in HTTP and service': [bytesIn(/^(http|service|api)$/), 'B/pair'],
    'in the lock table': [bytesIn(/^lockfsm$/), 'B/pair'],
    'reads and writes': [calls / pairs, '/pair'],
  }
}
