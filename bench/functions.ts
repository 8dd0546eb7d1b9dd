// `npm run bench -- functions` counts the functions that a warm pair of one caller runs in each process, and their calls.
// With one caller no request shares the work of a batch, so this is the code that must stay in the processor's cache.
import type { Site } from './profile-probe.ts'
import { listSites, methods, ProfiledCluster, totalOf } from './profiled-cluster.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'

const pairs = 100
const warmUpPairs = 20
/** A function that runs less often belongs to a timer, such as that of the heartbeat, and not to the pair. */
const callsMin = 0.9 * pairs

export async function measureFunctions(settings: Settings, collector: Collector): Promise<void> {
  const { builds, rounds, isWanted, listed } = settings
  for (const build of builds) {
    await using cluster = await ProfiledCluster.start(build)
    for (const method of methods.filter(isWanted)) {
      await cluster.run({ method, callers: 1, waves: warmUpPairs })
      for (let round = 1; round <= rounds; round++) {
        const { client, leader, followers } = await cluster.profile('calls', { method, callers: 1, waves: pairs })
        // The leader sends each entry at once to one follower, and in batches to the other.
        const [follower = []] = followers.map(({ sites }) => sites).toSorted((a, b) => totalOf(b) - totalOf(a))
        for (const [role, all] of Object.entries({ client: client.sites, leader: leader.sites, follower })) {
          const load = `${method}, ${role}, ${build.name}`
          const sites = all.filter(({ file, amount }) => amount >= callsMin && !file.startsWith('bench/'))
          collector.add(load, figuresOf(sites))
          if (round === rounds) listSites(`Calls per pair: ${load}`, sites, { pairs, count: listed })
        }
      }
    }
  }
}

function figuresOf(sites: readonly Site[]): Figures {
  const own = sites.filter(({ file }) => file.startsWith('src/'))
  return {
    functions: [own.length, ''],
    files: [new Set(own.map(({ file }) => file)).size, ''],
    calls: [totalOf(own) / pairs, '/pair'],
    'functions of Node.js and libraries': [sites.length - own.length, ''],
  }
}
