// `npm run bench -- allocations` counts the bytes allocated and the system calls made per pair. Unlike times, these
// counts repeat on a busy machine, so they show small differences between builds.
import { listSites, methods, ProfiledCluster, totalOf } from './profiled-cluster.ts'
import type { Profile } from './profiled-cluster.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'

const callers = 64
const waves = 200
const pairs = callers * waves
/** The JIT compiler removes allocations, so it must have finished before the counting starts. */
const warmUpWaves = 400

export async function measureAllocations(settings: Settings, collector: Collector): Promise<void> {
  const { builds, rounds, isWanted, listed } = settings
  for (const build of builds) {
    await using cluster = await ProfiledCluster.start(build)
    for (const method of methods.filter(isWanted)) {
      await cluster.run({ method, callers, waves: warmUpWaves })
      for (let round = 1; round <= rounds; round++) {
        const { client, leader, followers } = await cluster.profile('allocations', { method, callers, waves })
        for (const [role, profiles] of Object.entries({
          client: [client],
          leader: [leader],
          'both followers': followers,
        })) {
          const load = `${method}, ${role}, ${build.name}`
          const profile = sumOf(profiles)
          collector.add(load, figuresOf(profile))
          if (round === rounds) listSites(`Bytes per pair: ${load}`, profile.sites, { pairs, count: listed })
        }
      }
    }
  }
}

function sumOf(profiles: readonly Profile[]): Profile {
  return {
    sites: profiles.flatMap(({ sites }) => sites),
    readsAndWrites: profiles.reduce((sum, { readsAndWrites }) => sum + readsAndWrites, 0),
  }
}

function figuresOf({ sites, readsAndWrites }: Profile): Figures {
  const bytesIn = (files: RegExp): number => totalOf(sites.filter(({ file }) => files.test(file))) / pairs
  return {
    allocated: [totalOf(sites) / pairs, 'B/pair'],
    'in HTTP and service': [bytesIn(/^src\/(http|service|api)\//), 'B/pair'],
    'in the lock table': [bytesIn(/^src\/lockfsm\//), 'B/pair'],
    'reads and writes': [readsAndWrites / pairs, '/pair'],
  }
}
