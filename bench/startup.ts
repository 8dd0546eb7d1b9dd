// Measures what a new process spends on its start. The cluster has three local nodes. In each round the programs take turns.
//
// `startup` times `holdfast run x -- true` beside `etcdctl lock x true`, and a Node.js program from importing
// `holdfast/client` to its first grant. The lock is free. A round counts the median time of its runs, and the CPU time
// of one more. That omits child processes, such as the watchdog of `holdfast run`, which is a second Node.js process.
//
// `schedules` registers 1,000 daily schedules in one loop, and watches the event loop while they start.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { seconds } from './acquire-release.ts'
import type { Build } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import { etcd, EtcdCluster } from './peers/etcd.ts'
import { installMissing } from './peers/packages.ts'
import { Servers } from './peers/servers.ts'
import type { Collector, Figures, Result } from './report.ts'
import type { Settings } from './settings.ts'
import { median } from './statistics.ts'

interface Program {
  readonly load: string
  readonly command: readonly [string, ...string[]]
  /** Whether it prints its own measurement in milliseconds, which replaces the wall time. */
  readonly timesItself?: true
}

interface Comparison {
  readonly env: NodeJS.ProcessEnv
  /** The file with `cpuProbe`. */
  readonly probe: string
  readonly settings: Settings
  readonly collector: Collector
}

const etcdctl = { ...etcd, name: 'etcdctl', needs: { package: 'etcd-client', file: '/usr/bin/etcdctl' } }
const emptyProgram: Program = { load: '`node -e 0`, Node.js', command: [process.execPath, '-e', '0'] }
/** The watchdog of `holdfast run` exits just after it, and must not slow the next program. */
const pauseSeconds = 0.02
/** `holdfast run` looks for the leftovers of its command among all processes. */
const idleProcessCount = 1000

const cpuProbe = `process.on('exit', () => {
  const { user, system } = process.cpuUsage()
  require('node:fs').writeSync(1, String((user + system) / 1000))
})
`

const application = `const began = performance.now()
const { LockClient } = await import('holdfast/client')
const client = new LockClient()
const lock = await client.acquire('x')
console.log(performance.now() - began)
await lock.release()
await client.close()
`

/** A turn counts with its CPU time if that is shorter, so that a busy machine does not extend it. */
const scheduler = `import { LockClient } from 'holdfast/client'
const { timeZone, expressions } = JSON.parse(process.argv[2])
const client = new LockClient()
const read = () => ({ wall: performance.now(), cpu: (process.cpuUsage().user + process.cpuUsage().system) / 1000 })
const turns = []
const began = read()
let last = began
const endTurn = () => {
  const now = read()
  turns.push(Math.min(now.wall - last.wall, now.cpu - last.cpu))
  last = now
}
for (let job = 0; job < 1000; job++) {
  const minute = job % expressions
  const cron = [minute % 60, Math.floor(minute / 60), '* * *'].join(' ')
  client.schedule([timeZone, expressions, job].join('/'), { cron, timeZone }, () => {})
}
setImmediate(endTurn)
setInterval(endTurn, 1).unref()
await new Promise((resolve) => setTimeout(resolve, 5000))
console.log(JSON.stringify({
  'first turn': [turns[0], 'ms'],
  'longest later turn': [Math.max(...turns.slice(1)), 'ms'],
  CPU: [last.cpu - began.cpu, 'ms'],
  heap: [process.memoryUsage().heapUsed / 2 ** 20, 'MiB'],
}))
await client.close()
`

export async function measureStartup(settings: Settings, collector: Collector): Promise<void> {
  const { builds, isWanted } = settings
  const hasEtcd = isWanted('etcdctl') && installMissing([etcd, etcdctl]).length === 2
  // All builds call the same cluster, so that only the caller differs.
  await using cluster = await BenchCluster.start(3)
  await using etcdCluster = hasEtcd ? await EtcdCluster.start() : null
  await using scratch = new Servers()
  const env = { ...environmentFor(cluster), ETCDCTL_ENDPOINTS: etcdCluster?.urls.join() }
  const etcdLock: Program = { load: '`etcdctl lock x true`, etcd', command: [etcdctl.needs.file, 'lock', 'x', 'true'] }
  const commands = builds.map((build) => commandOf(build, '`holdfast run x -- true`'))
  const applications = builds.map((build, at): Program => ({
    load: `From \`import\` to the first grant, ${build.name}`,
    command: [process.execPath, install(application, { build, project: join(scratch.directory, String(at)) })],
    timesItself: true,
  }))
  const probe = join(scratch.directory, 'cpu-probe.cjs')
  writeFileSync(probe, cpuProbe)
  const comparison = { env, probe, settings, collector }
  await compare([...commands, ...(hasEtcd ? [etcdLock] : []), emptyProgram], comparison)
  await compare(applications, comparison)
  await using _ = await startIdleProcesses()
  const crowded = builds.map((build) => commandOf(build, `\`holdfast run\` beside ${idleProcessCount} processes`))
  await compare(crowded, comparison)
}

export async function measureSchedules({ builds, rounds, isWanted }: Settings, collector: Collector): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  await using scratch = new Servers()
  const env = environmentFor(cluster)
  const files = builds.map((build, at) => ({
    build,
    file: install(scheduler, { build, project: join(scratch.directory, String(at)) }),
  }))
  for (const timeZone of ['UTC', 'Europe/Berlin'])
    for (const expressions of [120, 1000]) {
      const programs = files.map(({ build, file }): Program => ({
        load: `${expressions} expressions in ${timeZone}, ${build.name}`,
        command: [process.execPath, file, JSON.stringify({ timeZone, expressions })],
      }))
      const wanted = programs.filter(({ load }) => isWanted(load))
      // The first run creates the jobs, and is not counted.
      for (const program of wanted.slice(0, 1)) await run(program, env)
      for (let round = 0; round < rounds; round++)
        for (const program of round % 2 === 0 ? wanted : wanted.toReversed())
          collector.add(program.load, JSON.parse((await run(program, env)).output))
    }
}

/** Variables such as NODE_EXTRA_CA_CERTS slow the start of Node.js itself, which would hide the differences. */
function environmentFor({ nodes }: BenchCluster): NodeJS.ProcessEnv {
  const endpoints = nodes.map(({ http }) => `http://${http.host}:${http.port}`)
  return { PATH: process.env['PATH'], HOLDFAST_ENDPOINTS: endpoints.join() }
}

async function compare(programs: readonly Program[], comparison: Comparison): Promise<void> {
  const { env, settings, collector } = comparison
  const { builds, rounds, trials, isWanted } = settings
  const wanted = programs.filter(({ load }) => isWanted(load))
  // The first run fills the file system's cache and writes the code cache, and is not counted.
  for (const program of wanted) await run(program, env)
  for (let round = 0; round < rounds; round++) {
    const samples = wanted.map((program) => ({ program, timesMs: new Array<number>() }))
    for (let trial = 0; trial < trials; trial++)
      for (const { program, timesMs } of (round + trial) % 2 === 0 ? samples : samples.toReversed()) {
        const { output, wallMs } = await run(program, env)
        timesMs.push(program.timesItself ? Number(output) : wallMs)
      }
    const results: Result[] = []
    for (const { program, timesMs } of samples)
      results.push({
        load: program.load,
        figures: { time: [median(timesMs), 'ms'], ...(await cpuOf(program, comparison)) },
      })
    collector.addRound(results, { figure: 'time', baseline: builds[1]?.name ?? 'Node.js' })
  }
}

/** Runs a Node.js program once more, because the probe would affect its time. */
async function cpuOf({ load, command: [file, ...args] }: Program, { env, probe }: Comparison): Promise<Figures> {
  if (file !== process.execPath) return {}
  const { output } = await run({ load, command: [file, '--require', probe, ...args] }, env)
  return { CPU: [Number(output.split('\n').at(-1)), 'ms'] }
}

/** Runs the file that a package manager would install as `holdfast`. */
function commandOf({ name, directory }: Build, measurement: string): Program {
  const { bin } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  return {
    load: `${measurement}, ${name}`,
    command: [process.execPath, join(directory, bin.holdfast), 'run', 'x', '--', 'true'],
  }
}

/** Creates a project that depends on the build, and returns the path of its program. */
function install(source: string, { build, project }: { build: Build; project: string }): string {
  mkdirSync(join(project, 'node_modules'), { recursive: true })
  symlinkSync(build.directory, join(project, 'node_modules/holdfast'))
  const file = join(project, 'application.mjs')
  writeFileSync(file, source)
  return file
}

/** Each process waits for the end of one input, so none outlives the benchmark. */
async function startIdleProcesses(): Promise<AsyncDisposable> {
  const script = `exec 3<&0; for each in $(seq ${idleProcessCount}); do read line <&3 & done; echo started; wait`
  const shell = spawn('sh', ['-c', script], { stdio: ['pipe', 'pipe', 'inherit'] })
  await once(shell.stdout, 'data')
  return {
    [Symbol.asyncDispose]: async () => {
      shell.stdin.end()
      await once(shell, 'exit')
    },
  }
}

async function run({ load, command }: Program, env: NodeJS.ProcessEnv): Promise<{ output: string; wallMs: number }> {
  const began = performance.now()
  const child = spawn(command[0], command.slice(1), { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const output = text(child.stdout)
  const [exitCode]: unknown[] = await once(child, 'exit')
  const wallMs = performance.now() - began
  if (exitCode !== 0) throw new Error(`${load} failed with exit code ${String(exitCode)}`)
  await seconds(pauseSeconds)
  return { output: await output, wallMs }
}
