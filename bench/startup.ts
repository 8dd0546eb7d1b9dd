// Measures how long a new process takes to lock: the wall time of `holdfast run x -- true` beside `etcdctl lock x true`,
// and the time in a Node.js program from importing `holdfast/client` to its first grant. The lock is free, and the
// cluster has three local nodes. In each round the programs take turns, and each counts the median of its runs.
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
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'
import { median } from './statistics.ts'

interface Program {
  readonly load: string
  readonly command: readonly [string, ...string[]]
  /** Whether it prints its own measurement in milliseconds, which replaces the wall time. */
  readonly timesItself?: true
}

const etcdctl = { ...etcd, name: 'etcdctl', needs: { package: 'etcd-client', file: '/usr/bin/etcdctl' } }
const emptyProgram: Program = { load: '`node -e 0`, Node.js', command: [process.execPath, '-e', '0'] }
/** The watchdog of `holdfast run` exits just after it, and must not slow the next program. */
const pauseSeconds = 0.02

const application = `const began = performance.now()
const { LockClient } = await import('holdfast/client')
const client = new LockClient()
const lock = await client.acquire('x')
console.log(performance.now() - began)
await lock.release()
await client.close()
`

export async function measureStartup(settings: Settings, collector: Collector): Promise<void> {
  const { builds, rounds, trials, isWanted } = settings
  const hasEtcd = isWanted('etcdctl') && installMissing([etcd, etcdctl]).length === 2
  // All builds call the same cluster, so that only the caller differs.
  await using cluster = await BenchCluster.start(3)
  await using etcdCluster = hasEtcd ? await EtcdCluster.start() : null
  await using scratch = new Servers()
  // Variables such as NODE_EXTRA_CA_CERTS slow the start of Node.js itself, which would hide the differences.
  const env = {
    PATH: process.env['PATH'],
    HOLDFAST_ENDPOINTS: cluster.nodes.map(({ http }) => `http://${http.host}:${http.port}`).join(),
    ETCDCTL_ENDPOINTS: etcdCluster?.urls.join(),
  }
  const etcdLock: Program = { load: '`etcdctl lock x true`, etcd', command: [etcdctl.needs.file, 'lock', 'x', 'true'] }
  const groups = [
    [...builds.map(commandOf), ...(hasEtcd ? [etcdLock] : []), emptyProgram],
    builds.map((build, at) => applicationOf(build, join(scratch.directory, String(at)))),
  ].map((group) => group.filter(({ load }) => isWanted(load)))
  // The first run fills the file system's cache and writes the code cache, and is not counted.
  for (const program of groups.flat()) await timeMs(program, env)
  for (let round = 0; round < rounds; round++)
    for (const group of groups) {
      const runs = group.map((program) => ({ program, timesMs: new Array<number>() }))
      for (let trial = 0; trial < trials; trial++)
        for (const { program, timesMs } of (round + trial) % 2 === 0 ? runs : runs.toReversed())
          timesMs.push(await timeMs(program, env))
      const results = runs.map(({ program, timesMs }) => ({
        load: program.load,
        figures: { time: [median(timesMs), 'ms'] as const },
      }))
      collector.addRound(results, { figure: 'time', baseline: builds[1]?.name ?? 'Node.js' })
    }
}

/** Runs the file that a package manager would install as `holdfast`. */
function commandOf({ name, directory }: Build): Program {
  const { bin } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  return {
    load: `\`holdfast run x -- true\`, ${name}`,
    command: [process.execPath, join(directory, bin.holdfast), 'run', 'x', '--', 'true'],
  }
}

/** Creates a project in `project` that depends on the build. */
function applicationOf({ name, directory }: Build, project: string): Program {
  mkdirSync(join(project, 'node_modules'), { recursive: true })
  symlinkSync(directory, join(project, 'node_modules/holdfast'))
  const file = join(project, 'application.mjs')
  writeFileSync(file, application)
  return { load: `From \`import\` to the first grant, ${name}`, command: [process.execPath, file], timesItself: true }
}

async function timeMs({ load, command, timesItself }: Program, env: NodeJS.ProcessEnv): Promise<number> {
  const began = performance.now()
  const child = spawn(command[0], command.slice(1), { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const output = text(child.stdout)
  const [exitCode]: unknown[] = await once(child, 'exit')
  const wallMs = performance.now() - began
  if (exitCode !== 0) throw new Error(`${load} failed with exit code ${String(exitCode)}`)
  await seconds(pauseSeconds)
  return timesItself ? Number(await output) : wallMs
}
