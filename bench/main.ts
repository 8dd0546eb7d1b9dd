// `npm run bench -- [BENCHMARK] [OPTIONS]` runs one benchmark and reports the medians of its rounds. bench/README.md
// describes the methods.
//
//   --rounds N           how often each load is measured
//   --seconds N          the duration of one load in one round
//   --only TEXT          run only the loads whose name contains TEXT
//   --json FILE          where the results are saved (.bench.json)
//   --compare FILE       show the change from the results of an earlier run
//   --from FILE          show saved results instead of measuring
//   --build DIR          also measure the built checkout in DIR (peers, redis, idle, restart, cli, waiting); repeatable
//   --chart FILE         draw the results as an SVG chart (peers)
//
import { writeFileSync } from 'node:fs'
import { measureAccess } from './access.ts'
import { measureBounds } from './bounds.ts'
import { buildIn, thisBuild } from './builds.ts'
import { measureCli } from './cli.ts'
import { measureClient } from './client.ts'
import { measureFailover } from './failover.ts'
import { measureHostLoss } from './host-loss.ts'
import { measureListeners } from './listeners.ts'
import { measureMillion } from './million.ts'
import { measurePartitions } from './partitions.ts'
import { chartOf } from './peers/chart.ts'
import { measureIdle } from './peers/idle.ts'
import { measurePeers, measureRedisPort } from './peers/peers.ts'
import { measureRestart } from './peers/restart.ts'
import { Collector, print, readReport, writeReport } from './report.ts'
import type { Report } from './report.ts'
import { measureSessions } from './sessions.ts'
import type { Settings } from './settings.ts'
import { judgeSoak, measureSoak } from './soak/soak.ts'
import { tableOf } from './table.ts'
import { measureThroughput } from './throughput.ts'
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
  throughput: { measure: measureThroughput, about: 'pairs over HTTP, and a contended lock (the default)' },
  failover: { measure: measureFailover, about: 'outages after SIGKILL and SIGSTOP of the leader; --trials N' },
  'host-loss': { measure: measureHostLoss, about: "outages after the leader's host drops off the network; --trials N" },
  client: { measure: measureClient, about: '`LockClient` compared with a plain HTTP agent; --only 16, 64 or idle' },
  access: { measure: measureAccess, about: 'the overhead of TLS and access control' },
  sessions: { measure: measureSessions, about: 'idle sessions, each renewed separately; --sessions N' },
  listeners: { measure: measureListeners, about: 'the effect of 1,000 event listeners on throughput' },
  partitions: { measure: measurePartitions, about: 'how soon 1,000 partitions on 50 workers settle after a change' },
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
  redis: { measure: measureRedisPort, about: 'node-redlock on the Redis port, compared with `LockClient` and Redis' },
  peers: {
    measure: measurePeers,
    about: "throughput and latency beside etcd, ZooKeeper and Redis; --only 'C = 64,', 'one lock' or a system",
    defaults: { rounds: 5, loadSeconds: 1.5 },
    present: printTable('Clients', 'System', 'Connection'),
  },
  idle: {
    measure: measureIdle,
    about: 'CPU time and wakeups of an idle cluster, beside etcd and ZooKeeper',
    defaults: { rounds: 5, loadSeconds: 10 },
    present: printTable('System'),
  },
  restart: {
    measure: measureRestart,
    about: "a follower's time to ready and its memory, beside etcd and ZooKeeper; --locks N",
    defaults: { rounds: 5, locks: 100_000 },
    present: printTable('System'),
  },
  cli: {
    measure: measureCli,
    about: 'the wall time of the `holdfast` command, beside `node -e 0`; --trials N (runs per round)',
    defaults: { rounds: 5, trials: 5 },
    present: printTable('Command', 'Program'),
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
      only: { type: 'string', default: '' },
      json: { type: 'string', default: '.bench.json' },
      ...{ compare: text, from: text, chart: text },
      build: { type: 'string', multiple: true },
    },
  },
  Object.entries(benchmarks).map(([name, { about }]) => `  ${name.padEnd(12)} ${about}`),
)

const [name = 'throughput'] = positionals
const benchmark = benchmarks[name]
checkFlag(benchmark !== undefined, `There is no benchmark named ${name}`)
checkFlag(flags.chart === undefined || name === 'peers', 'Only the benchmark named peers draws a chart')

const defaults = {
  ...{ rounds: 3, loadSeconds: 5, locks: 1_000_000, sessions: 10_000, minutes: 60, rate: 20, trials: 10 },
  version: newestClusterVersion,
  ...benchmark.defaults,
}
const settings: Settings = {
  builds: [thisBuild, ...(flags.build ?? []).map(buildIn)],
  rounds: numberOf('rounds') ?? defaults.rounds,
  loadSeconds: numberOf('seconds') ?? defaults.loadSeconds,
  locks: numberOf('locks') ?? defaults.locks,
  sessions: numberOf('sessions') ?? defaults.sessions,
  minutes: numberOf('minutes') ?? defaults.minutes,
  rate: numberOf('rate') ?? defaults.rate,
  trials: numberOf('trials') ?? defaults.trials,
  version: numberOf('cluster-version') ?? defaults.version,
  isWanted: (load) => load.includes(flags.only),
}
const earlier = flags.compare === undefined ? null : readReport(flags.compare)

// The exit handlers kill all child processes and remove their directories. Each process has its own handler.
whenInterrupted(() => process.exit(1))
process.setMaxListeners(100)

const report = flags.from === undefined ? await run(benchmark) : readReport(flags.from)
print(report, earlier)
benchmark.present?.(report)
if (flags.chart !== undefined) writeFileSync(flags.chart, chartOf(report))
console.log(
  `\nThese figures are in ${flags.from ?? flags.json}. To compare a later run with them, pass a copy of it to --compare.`,
)

async function run({ measure }: Benchmark): Promise<Report> {
  const collector = new Collector()
  await measure(settings, collector)
  const results = collector.report(new Date())
  writeReport(flags.json, results)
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
