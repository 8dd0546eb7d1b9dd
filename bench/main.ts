// `npm run bench`: runs every load on a new cluster in each round, and reports the medians. Options: --rounds N,
// --seconds N (per load), --only SUBSTRING (of a load's name), --json FILE (.bench.json), --compare FILE (an earlier
// JSON report).
// `npm run bench -- failover [--trials N]`: outages after SIGKILL and SIGSTOP of the leader.
// `npm run bench -- host-loss [--trials N]`: outages after the leader's host drops off the network.
// `npm run bench -- million [--locks N] [--sessions N] [--minutes N]`: a million held locks; --only held, member, cost
// or endless.
// `npm run bench -- client`: the client library compared with a plain HTTP agent, and its traffic for idle locks;
// --only 16, 64, idle.
// `npm run bench -- access`: the overhead of TLS and access control.
// `npm run bench -- sessions [--sessions N]`: idle sessions, each renewed separately.
// `npm run bench -- listeners`: the effect of 1,000 event listeners on lock throughput.
// `npm run bench -- partitions`: how soon 1,000 partitions on 50 workers settle after a change.
// `npm run bench -- bounds [--cluster-version N]`: worst-case times of one entry and one read of the lock table.
// `npm run bench -- peers`: a comparison with etcd, ZooKeeper and Redis; --only 'C = 64', 'one lock' or a system's
// name.
// `npm run bench -- redis`: node-redlock on the Redis port, compared with `LockClient` and with Redis.
import { measureAccess } from './access.ts'
import { measureBare } from './http-baseline.ts'
import { measureBounds } from './bounds.ts'
import { measureClient } from './client.ts'
import { BenchCluster } from './cluster.ts'
import { measureContended } from './contended.ts'
import { measureFailover } from './failover.ts'
import { measureHostLoss } from './host-loss.ts'
import { measureListeners } from './listeners.ts'
import { measureMillion } from './million.ts'
import { measurePairs } from './acquire-release.ts'
import { measurePartitions } from './partitions.ts'
import { measurePeers, measureRedisPort } from './peers/peers.ts'
import { tableOf } from './peers/table.ts'
import { Collector, print, readReport, writeReport } from './report.ts'
import { measureSessions } from './sessions.ts'
import { newestClusterVersion } from '../src/lockfsm/state/version.ts'
import { whenInterrupted } from '../test/support/commands/interrupted.ts'
import { readFlags } from '../test/support/commands/flags.ts'

const { values: options, positionals } = readFlags(import.meta.url, {
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    locks: { type: 'string', default: '1000000' },
    sessions: { type: 'string', default: '10000' },
    minutes: { type: 'string', default: '10' },
    trials: { type: 'string', default: '10' },
    'cluster-version': { type: 'string', default: String(newestClusterVersion) },
    only: { type: 'string', default: '' },
    json: { type: 'string', default: '.bench.json' },
    compare: { type: 'string' },
  },
})

// The exit handlers kill all child processes and remove their directories.
whenInterrupted(() => process.exit(1))

const collector = new Collector()
const isWanted = (load: string) => load.includes(options.only)

if (positionals[0] === 'failover') await runFailover(Number(options.trials))
else if (positionals[0] === 'host-loss') await measureHostLoss(Number(options.trials), collector)
else if (positionals[0] === 'million') await runMillion()
else if (positionals[0] === 'access') await runAccess()
else if (positionals[0] === 'client') await runClient()
else if (positionals[0] === 'sessions') await runSessions()
else if (positionals[0] === 'listeners') await runListeners()
else if (positionals[0] === 'partitions') await measurePartitions(Number(options.rounds), collector)
else if (positionals[0] === 'bounds') await runBounds()
else if (positionals[0] === 'peers') await runPeers()
else if (positionals[0] === 'redis') await runRedis()
else for (let round = 0; round < Number(options.rounds); round++) await runRound(Number(options.seconds))

const report = collector.report(new Date())
print(report, options.compare === undefined ? null : readReport(options.compare))
if (positionals[0] === 'peers') console.log(`\n${tableOf(report)}`)
writeReport(options.json, report)
console.log(`\nThese figures are in ${options.json}. To compare a later run with them, pass a copy of it to --compare.`)

async function runRound(seconds: number): Promise<void> {
  if (isWanted('bare Fastify')) {
    const bare = await measureBare(64, Math.min(3, seconds))
    collector.add('bare Fastify, C = 64', {
      requests: [bare.requestsPerSecond, '/s'],
      'CPU of the server per request': [bare.serverCpuMicros, 'us'],
    })
  }
  await using cluster = await BenchCluster.start(3)
  // Warm up first, or the first loads would measure JIT compilation.
  await measurePairs(cluster, { nodes: cluster.nodes, clients: 64, seconds: 0.1, warmUpSeconds: 6 })
  const leader = await cluster.leader()
  for (const clients of [1, 16, 64, 256]) {
    for (const [where, nodes] of [
      ['through the leader', [leader]],
      ['spread over all nodes', cluster.nodes],
    ] as const) {
      const load = `pairs, C = ${clients}, ${where}`
      if (!isWanted(load)) continue
      const result = await measurePairs(cluster, { nodes, clients, seconds, warmUpSeconds: 2 })
      collector.add(load, {
        pairs: [result.pairsPerSecond, '/s'],
        'pair, p50': [result.p50Ms, 'ms'],
        'pair, p99': [result.p99Ms, 'ms'],
        'CPU of all nodes per pair': [result.nodeCpuMicros, 'us'],
        'CPU of the clients per pair': [result.clientCpuMicros, 'us'],
        'commands per log entry': [result.commandsPerEntry, ''],
        'fsyncs per pair, all nodes': [result.fsyncsPerPair, ''],
      })
    }
  }
  for (const [where, nodes] of [
    ['through the leader', [leader]],
    ['spread over all nodes', cluster.nodes],
  ] as const) {
    const load = `one lock, 64 waiters, ${where}`
    if (!isWanted(load)) continue
    const result = await measureContended({ nodes, waiters: 64, seconds, warmUpSeconds: 2 })
    collector.add(load, {
      'hand-overs': [result.handOversPerSecond, '/s'],
      'release sent to next answered, p50': [result.p50Ms, 'ms'],
      'release sent to next answered, p99': [result.p99Ms, 'ms'],
    })
  }
}

async function runMillion(): Promise<void> {
  const { locks, sessions, minutes, rounds, seconds } = options
  const counts = { locks: Number(locks), sessions: Number(sessions), minutes: Number(minutes) }
  const loads = { rounds: Number(rounds), loadSeconds: Number(seconds) }
  await measureMillion({ ...counts, ...loads, isWanted }, collector)
}

async function runAccess(): Promise<void> {
  await measureAccess({ rounds: Number(options.rounds), loadSeconds: Number(options.seconds) }, collector)
}

async function runClient(): Promise<void> {
  await measureClient({ rounds: Number(options.rounds), loadSeconds: Number(options.seconds), isWanted }, collector)
}

async function runSessions(): Promise<void> {
  const { sessions, rounds, seconds } = options
  await measureSessions({ sessions: Number(sessions), rounds: Number(rounds), loadSeconds: Number(seconds) }, collector)
}

async function runListeners(): Promise<void> {
  await measureListeners({ rounds: Number(options.rounds), loadSeconds: Number(options.seconds) }, collector)
}

async function runBounds(): Promise<void> {
  const version = Number(options['cluster-version'])
  await measureBounds({ rounds: Number(options.rounds), version, isWanted }, collector)
}

async function runPeers(): Promise<void> {
  await measurePeers({ rounds: Number(options.rounds), turnSeconds: Number(options.seconds), isWanted }, collector)
}

async function runRedis(): Promise<void> {
  await measureRedisPort({ rounds: Number(options.rounds), turnSeconds: Number(options.seconds), isWanted }, collector)
}

async function runFailover(trials: number): Promise<void> {
  for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
    const { outagesMs } = await measureFailover(signal, trials, 16)
    for (const outageMs of outagesMs)
      collector.add(`${signal} of the leader, 16 clients at the others`, { 'to the next grant': [outageMs, 'ms'] })
  }
}
