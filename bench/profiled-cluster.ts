// Three nodes and a `LockClient` of one build, with a fixed load of pairs, for the benchmarks that count work.
//
// The load comes in waves: all callers acquire a lock at once, and then all release it. In a closed loop the size of the
// batches, and with it the cost of a pair, would depend on timing.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type * as clientLibrary from '../src/client/index.ts'
import { compiledFile } from './builds.ts'
import type { Build } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import type { Node } from './cluster.ts'
import { probe } from './profile-probe.ts'
import type { ProbeRequest, Site } from './profile-probe.ts'

export const methods = ['acquire', 'withLock'] as const

export interface Load {
  readonly method: (typeof methods)[number]
  readonly callers: number
  readonly waves: number
}

/** The work of one process. */
export interface Profile {
  readonly sites: readonly Site[]
  readonly readsAndWrites: number
}

export interface Profiles {
  readonly client: Profile
  readonly leader: Profile
  readonly followers: readonly Profile[]
}

interface ProfiledProcess {
  readonly pid: number | undefined
  readonly probe: typeof probe
}

const preload = new URL('profile-probe.ts', import.meta.url).href
/** With these timeouts, a busy machine rarely causes an election. */
const flags = ['--election-timeout-min-ms', '4500', '--election-timeout-max-ms', '5500']

export class ProfiledCluster {
  readonly #cluster: BenchCluster
  readonly #client: clientLibrary.LockClient

  private constructor(cluster: BenchCluster, client: clientLibrary.LockClient) {
    this.#cluster = cluster
    this.#client = client
  }

  static async start(build: Build): Promise<ProfiledCluster> {
    const library: typeof clientLibrary = await import(pathToFileURL(compiledFile(build, 'client/index.js')).href)
    const cluster = await BenchCluster.start(3, { build, preload, flags })
    const { host, port } = (await cluster.leader()).http
    return new ProfiledCluster(cluster, new library.LockClient({ endpoints: [`http://${host}:${port}`] }))
  }

  async run({ method, callers, waves }: Load): Promise<void> {
    const client = this.#client
    const names = Array.from({ length: callers }, (_, number) => `bench/client-${number}`)
    for (let wave = 0; wave < waves; wave++) {
      if (method === 'withLock') await Promise.all(names.map((name) => client.withLock(name, doNothing)))
      else {
        const locks = await Promise.all(names.map((name) => client.acquire(name)))
        await Promise.all(locks.map((lock) => lock.release()))
      }
    }
  }

  /** Profiles all four processes under the load. It starts again if the leader has changed meanwhile. */
  async profile(profiler: ProbeRequest['profiler'], load: Load): Promise<Profiles> {
    const leader = await this.#cluster.leader()
    const followers = this.#cluster.nodes.filter((node) => node !== leader)
    const stopLeader = await startProfile(processOf(leader), profiler)
    const stopFollowers = await Promise.all(followers.map((node) => startProfile(processOf(node), profiler)))
    const stopClient = await startProfile({ pid: process.pid, probe }, profiler)
    await this.run(load)
    const [client, ofLeader, ...ofFollowers] = await Promise.all([
      stopClient(),
      stopLeader(),
      ...stopFollowers.map((stop) => stop()),
    ])
    if ((await this.#cluster.leader()) !== leader) return this.profile(profiler, load)
    return { client, leader: ofLeader, followers: ofFollowers }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.close()
    await this.#cluster[Symbol.asyncDispose]()
  }
}

function doNothing(): void {}

function processOf({ process }: Node): ProfiledProcess {
  return {
    pid: process.pid,
    probe: async (request) => {
      process.send(request)
      const [sites = []]: readonly (readonly Site[])[] = await once(process, 'message')
      return sites
    },
  }
}

/** Resolves to the function that ends the profile. */
async function startProfile(
  profiled: ProfiledProcess,
  profiler: ProbeRequest['profiler'],
): Promise<() => Promise<Profile>> {
  await profiled.probe({ profiler, action: 'start' })
  const before = readsAndWritesOf(profiled)
  return async () => {
    const readsAndWrites = readsAndWritesOf(profiled) - before
    return { readsAndWrites, sites: await profiled.probe({ profiler, action: 'stop' }) }
  }
}

/** Linux counts the system calls of all threads, including those that wake another thread. */
function readsAndWritesOf({ pid }: ProfiledProcess): number {
  const counts = [...readFileSync(`/proc/${pid}/io`, 'utf8').matchAll(/^sysc[rw]: (\d+)$/gm)]
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}

export function totalOf(sites: readonly Site[]): number {
  return sites.reduce((sum, { amount }) => sum + amount, 0)
}

/** Prints the `count` sites with the largest amounts per pair. */
export function listSites(
  title: string,
  sites: readonly Site[],
  { pairs, count }: { pairs: number; count: number },
): void {
  if (count === 0) return
  const amounts = new Map<string, number>()
  for (const { file, name, amount } of sites) {
    const site = `${file}:${name}`
    amounts.set(site, (amounts.get(site) ?? 0) + amount / pairs)
  }
  const largest = [...amounts].toSorted(([, a], [, b]) => b - a).slice(0, count)
  console.log(`\n${title}`)
  for (const [site, amount] of largest) console.log(`${amount.toFixed(1).padStart(9)}  ${site}`)
}
