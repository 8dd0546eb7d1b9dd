// `npm run bench -- [BENCHMARK] [OPTIONS]` runs one benchmark and reports the medians of its rounds. bench/README.md
// describes the methods, and bench/RUNNING.md the usage. `npm run bench -- publish` regenerates the tables and the chart.
//
//   --rounds N           how often each load is measured
//   --seconds N          the duration of one load in one round
//   --only TEXT          run only the loads whose name contains TEXT; with publish, only the section TEXT
//   --data DIR           where all systems store their data (the system's temporary directory)
//   --idle-warm-up N     the seconds before idle CPU is measured (180)
//   --json FILE          where the results are saved (.bench.json)
//   --compare FILE       show the change from the results of an earlier run
//   --from FILE          show saved results instead of measuring
//   --saved              with publish, use the results of its last run instead of measuring
//   --build DIR          also measure the built checkout in DIR (publish and its sections, redis, waiting,
//                        allocations, functions, eviction, everyday, throughput, restart, partitions, schedules,
//                        idle-holders); repeatable
//
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { measureAccess } from './access.ts'
import { measureAllocations } from './allocations.ts'
import { measureBounds } from './bounds.ts'
import { buildIn, thisBuild } from './builds.ts'
import { measureEviction } from './eviction.ts'
import { measureFailover } from './failover.ts'
import { measureFleet } from './fleet/fleet.ts'
import { measureFunctions } from './functions.ts'
import { measureGroups, printGroups } from './groups/groups.ts'
import { measureIdleHolders } from './idle-holders.ts'
import { measureListeners } from './listeners.ts'
import { measureMillion } from './million.ts'
import { measurePartitions } from './partitions.ts'
import { measureCold } from './peers/cold.ts'
import { measureDeployment } from './peers/deployment.ts'
import { measureEveryday } from './peers/everyday.ts'
import { measureFootprint } from './peers/footprint.ts'
import { measureJava } from './peers/java.ts'
import { measureLanguages } from './peers/languages.ts'
import { measureOverload } from './peers/overload.ts'
import { measurePeers, measureRedisPort } from './peers/peers.ts'
import { measureSessionLocks } from './peers/session-locks.ts'
import { measureSlowLeader } from './peers/slow-leader.ts'
import { measureThroughput } from './peers/throughput.ts'
import { publish } from './publish.ts'
import { measureReactions } from './reactions/reactions.ts'
import { Collector, print, readReport, writeReport } from './report.ts'
import type { Report } from './report.ts'
import { measureRestarts } from './restart.ts'
import { measureSessions } from './sessions.ts'
import type { Settings } from './settings.ts'
import { judgeSoak, measureSoak } from './soak/soak.ts'
import { measureSchedules, measureStartup } from './startup.ts'
import { tableOf } from './table.ts'
import { measureWaiting } from './waiting.ts'
import { newestClusterVersion } from '../src/lockfsm/state/version.ts'
import { whenInterrupted } from '../test/support/commands/interrupted.ts'
import { checkFlag, readFlags } from '../test/support/commands/flags.ts'

interface Benchmark {
  /** One line for `--help`, with the options that only this benchmark reads. */
  readonly about: string
  readonly measure: (settings: Settings, collector: Collector) => Promise<void>
  /** Replaces the usual defaults of these options. */
  readonly defaults?: Partial<Settings>
  /** Presents the results in a further form, after they are printed and saved. */
  readonly present?: (report: Report) => void
}

const benchmarks: Readonly<Record<string, Benchmark>> = {
  peers: {
    measure: measurePeers,
    about: "throughput beside etcd, ZooKeeper and Redlock (the default); --only 'C = 64,', 'one lock' or a system",
    defaults: { rounds: 5, loadSeconds: 0.8 },
    present: printTable('Callers', 'System', 'Client'),
  },
  languages: {
    measure: measureLanguages,
    about: "the Python and Go clients beside kazoo, go-zookeeper and etcd's Go client; --only Python, Go or a system",
    defaults: { rounds: 5, loadSeconds: 0.8 },
    present: printTable('Callers', 'System', 'Client'),
  },
  java: {
    measure: measureJava,
    about: "the Java client beside Curator's InterProcessMutex",
    defaults: { rounds: 5, loadSeconds: 1.5 },
    present: printTable('Callers', 'System', 'Client'),
  },
  'session-locks': {
    measure: measureSessionLocks,
    about: 'few and many locks with and without a session, beside the peers; --locks N, --only a language or system',
    defaults: { loadSeconds: 1, locks: 10_000 },
    present: printTable('Locks', 'Language', 'System', 'Client'),
  },
  access: {
    measure: measureAccess,
    about: "each client with TLS and access keys, beside plaintext; --only Node.js, Python, Go, Java or 'C = 64'",
    defaults: { rounds: 5, loadSeconds: 1 },
    present: printTable('Client', 'Callers', 'Access', 'System'),
  },
  fleet: {
    measure: measureFleet,
    about: "many processes of each client beside the peers' libraries; --processes N, --only a language or 'Go, C = 4'",
    defaults: { loadSeconds: 1 },
    present: printTable('Language', 'Load', 'System', 'Client', 'Access'),
  },
  cold: {
    measure: measureCold,
    about: 'the throughput of one caller after the cluster has been idle',
    defaults: { loadSeconds: 2 },
  },
  deployment: {
    measure: measureDeployment,
    about: 'latency at a fixed rate and handover time, with nodes 2 ms apart, beside etcd and ZooKeeper',
    defaults: { loadSeconds: 3 },
  },
  failover: {
    measure: measureFailover,
    about: 'outages after the leader is killed, frozen or disconnected; --trials N',
    defaults: { trials: 5 },
  },
  reactions: {
    measure: measureReactions,
    about: "how soon each client reacts to a failed leader, a revocation and a change, beside the peers' libraries",
    defaults: { rounds: 5 },
    present: printTable('Case', 'System', 'Client'),
  },
  groups: {
    measure: measureGroups,
    about: 'joining, views and rejoining in each client, beside etcd and Curator; --locks N, --sessions N (members)',
    defaults: { loadSeconds: 0.4, locks: 10_000, sessions: 1000 },
    present: printGroups,
  },
  'slow-leader': {
    measure: measureSlowLeader,
    about: 'throughput with a throttled leader, or one on slow links, beside etcd and ZooKeeper',
    defaults: { rounds: 1, loadSeconds: 4 },
    present: printTable('Leader', 'System'),
  },
  overload: {
    measure: measureOverload,
    about:
      'what bursts of acquires cost a bystander, beside etcd and ZooKeeper; --only multi-locks, connections, holders or a system',
    defaults: { rounds: 10 },
    present: printTable('Burst', 'System'),
  },
  footprint: {
    measure: measureFootprint,
    about: "idle CPU, memory and a follower's restart, beside etcd and ZooKeeper; --locks N",
    defaults: { loadSeconds: 4, locks: 100_000 },
    present: printTable('System'),
  },
  startup: {
    measure: measureStartup,
    about: 'the start of `holdfast run` and of the client, beside `etcdctl lock`; --trials N (runs per round)',
    defaults: { rounds: 15, trials: 3 },
    present: printTable('Measurement', 'System'),
  },
  schedules: {
    measure: measureSchedules,
    about: 'how long registering 1,000 schedules blocks the event loop; --only UTC or Berlin',
    present: printTable('Schedules', 'System'),
  },
  everyday: {
    measure: measureEveryday,
    about: 'a quiet cluster, a restart, one caller and plain HTTP, beside --build; --only quiet, restart or load',
    defaults: { rounds: 15, loadSeconds: 0.8, locks: 100_000 },
  },
  throughput: {
    measure: measureThroughput,
    about:
      "`LockClient` and plain HTTP beside --build, also with 100 ms between the nodes; --only loopback or '100 ms'",
    defaults: { rounds: 15, loadSeconds: 0.6 },
    present: printTable('Network', 'Callers', 'Client', 'System'),
  },
  restart: {
    measure: measureRestarts,
    about: "a follower's restart with each --build on the same data; --locks N, --keep DIR (reuse its cluster)",
    defaults: { rounds: 5, locks: 100_000 },
  },
  sessions: { measure: measureSessions, about: 'idle sessions, each renewed separately; --sessions N' },
  listeners: { measure: measureListeners, about: 'the effect of 1,000 event listeners on throughput' },
  'idle-holders': {
    measure: measureIdleHolders,
    about:
      'idle Go clients through a revocation and changes of leader, beside --build; --locks N (one for each client)',
    defaults: { rounds: 1, loadSeconds: 35, locks: 1000 },
    present: printTable('Holders', 'Phase', 'System'),
  },
  partitions: {
    measure: measurePartitions,
    about: "the cost of starting and changing a group of partitions; --only Node.js, heartbeat or '2000 partitions'",
    present: printTable('Group', 'Change', 'System'),
  },
  million: {
    measure: measureMillion,
    about: 'a million held locks; --locks N, --sessions N, --only held, member or cost',
  },
  soak: {
    measure: measureSoak,
    about: 'every feature with leader changes; fails if a resource keeps growing; --minutes N, --rate N',
    present: judgeSoak,
  },
  bounds: { measure: measureBounds, about: 'the longest entry and read of the lock table; --cluster-version N' },
  eviction: {
    measure: measureEviction,
    about: 'the CPU time of an eviction from a history of 300,000 runs and 10,000 jobs, beside --build',
    defaults: { rounds: 5 },
  },
  redis: { measure: measureRedisPort, about: 'node-redlock on the Redis port, compared with `LockClient` and Redis' },
  allocations: {
    measure: measureAllocations,
    about: 'bytes allocated and system calls per pair; --only acquire or withLock, --list N (the largest sites)',
    present: printTable('Method', 'Process', 'System'),
  },
  functions: {
    measure: measureFunctions,
    about: 'the functions that one pair runs; --only acquire or withLock, --list N (the most called)',
    defaults: { rounds: 1 },
    present: printTable('Method', 'Process', 'System'),
  },
  waiting: {
    measure: measureWaiting,
    about: 'the memory of a waiting request; --only multiplexed or HTTP',
    present: printTable('Connection', 'System'),
  },
}

const text = { type: 'string' } as const
const { values: flags, positionals } = readFlags(
  import.meta.url,
  {
    allowPositionals: true,
    options: {
      ...{ rounds: text, seconds: text, locks: text, sessions: text, minutes: text, rate: text, trials: text },
      'cluster-version': text,
      'idle-warm-up': text,
      processes: text,
      data: text,
      list: text,
      only: { type: 'string', default: '' },
      json: { type: 'string', default: '.bench.json' },
      ...{ compare: text, from: text, keep: text },
      saved: { type: 'boolean', default: false },
      build: { type: 'string', multiple: true },
    },
  },
  Object.entries(benchmarks).map(([name, { about }]) => `  ${name.padEnd(13)} ${about}`),
)

// The exit handlers kill all child processes and remove their directories. Each process has its own handler.
whenInterrupted(() => process.exit(1))
process.setMaxListeners(100)

if (flags.data !== undefined) {
  const isDirectory = statSync(flags.data, { throwIfNoEntry: false })?.isDirectory() ?? false
  checkFlag(isDirectory, `--data must name an existing directory, which ${flags.data} is not`)
  // Every benchmark creates its directories in `os.tmpdir()`, and child processes inherit the variable.
  process.env['TMPDIR'] = resolve(flags.data)
}

const [name = 'peers'] = positionals
const builds = [thisBuild, ...(flags.build ?? []).map(buildIn)]
if (name === 'publish') {
  const passedOn = (['rounds', 'seconds', 'trials', 'locks', 'idle-warm-up', 'build'] as const).flatMap((flag) =>
    [flags[flag] ?? []].flat().map((value) => `--${flag}=${value}`),
  )
  process.exit((await publish({ only: flags.only, isSaved: flags.saved, flags: passedOn })) ? 0 : 1)
}
const benchmark = benchmarks[name]
checkFlag(benchmark !== undefined, `There is no benchmark named ${name}`)
checkFlag(!flags.saved, '--saved works only with publish')

const defaults = {
  ...{ rounds: 3, loadSeconds: 5, locks: 1_000_000, sessions: 10_000, minutes: 60, rate: 20, trials: 10 },
  version: newestClusterVersion,
  ...benchmark.defaults,
}
const settings: Settings = {
  builds,
  rounds: numberOf('rounds') ?? defaults.rounds,
  loadSeconds: numberOf('seconds') ?? defaults.loadSeconds,
  idleWarmUpSeconds: numberOf('idle-warm-up') ?? 180,
  locks: numberOf('locks') ?? defaults.locks,
  sessions: numberOf('sessions') ?? defaults.sessions,
  processes: numberOf('processes') ?? 16,
  keptDirectory: flags.keep ?? null,
  minutes: numberOf('minutes') ?? defaults.minutes,
  rate: numberOf('rate') ?? defaults.rate,
  trials: numberOf('trials') ?? defaults.trials,
  version: numberOf('cluster-version') ?? defaults.version,
  listed: numberOf('list') ?? 0,
  isWanted: (load) => load.includes(flags.only),
}
const earlier = flags.compare === undefined ? null : readReport(flags.compare)

const report = flags.from === undefined ? await run(benchmark) : readReport(flags.from)
print(report, earlier)
benchmark.present?.(report)
for (const { load, error } of report.failures) console.log(`\nFailed attempt: ${load}: ${error}`)
console.log(
  `\nThese figures are in ${flags.from ?? flags.json}. To compare a later run with them, pass a copy of it to --compare.`,
)
// The client of a failed sample may still be trying to reconnect.
process.exit()

async function run({ measure }: Benchmark): Promise<Report> {
  const collector = new Collector()
  await measure(settings, collector)
  const results = collector.report(new Date())
  const hasMeasured = results.figures.length > 0 || results.failures.length > 0
  checkFlag(
    hasMeasured || flags.only === '',
    `Nothing was measured, because no available load has "${flags.only}" in its name`,
  )
  writeReport(flags.json, results)
  if (collector.abandoned.length > 0) {
    console.error(`These loads lack samples, because every attempt failed: ${collector.abandoned.join('; ')}`)
    process.exitCode = 1
  }
  console.log(`The benchmark took ${Math.round(process.uptime())} s.`)
  return results
}

function printTable(...labels: readonly string[]): (report: Report) => void {
  return (results) => console.log(`\n${tableOf(results, labels)}`)
}

function numberOf(flag: keyof typeof flags): number | null {
  if (flags[flag] === undefined) return null
  const value = Number(flags[flag])
  checkFlag(value >= 0, `--${flag} must be a number that is not negative`)
  return value
}
