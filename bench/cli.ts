// Measures the wall time of the `holdfast` command, as a ratio to the time that Node.js needs to start and exit. The
// commands run in turn, and a round counts the median of its runs. `holdfast run` acquires a free lock in a local
// cluster. `NODE_EXTRA_CA_CERTS` slows the start of Node.js itself, so the ratios are lower where it is set.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { compiledFile } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'
import { median } from './statistics.ts'

interface Command {
  readonly name: string
  /** The arguments of `node`. */
  readonly args: readonly string[]
}

const emptyProgram: Command = { name: '`node -e 0`, Node.js', args: ['-e', '0'] }

export async function measureCli({ builds, rounds, trials, isWanted }: Settings, collector: Collector): Promise<void> {
  // All builds call the same cluster, so that only the command differs.
  await using cluster = await BenchCluster.start(3)
  const endpoints = cluster.nodes.map(({ http }) => `http://${http.host}:${http.port}`).join(',')
  const env = { ...process.env, HOLDFAST_ENDPOINTS: endpoints }
  const ofHoldfast = [['--version'], ['run', 'x', '--', 'true']].flatMap((args) =>
    builds.map((build) => ({
      name: `\`holdfast ${args.join(' ')}\`, ${build.name}`,
      args: [compiledFile(build, 'cli/main.js'), ...args],
    })),
  )
  const commands = [emptyProgram, ...ofHoldfast.filter(({ name }) => isWanted(name))]
  // The first run of a command fills the file system's cache, and is not counted.
  for (const command of commands) await wallTimeMs(command, env)
  for (let round = 0; round < rounds; round++) {
    const runs = commands.map((command) => ({ command, timesMs: [] as number[] }))
    for (let trial = 0; trial < trials; trial++)
      for (const { command, timesMs } of runs) timesMs.push(await wallTimeMs(command, env))
    const results = runs.map(({ command, timesMs }) => ({
      load: command.name,
      figures: { 'wall time': [median(timesMs), 'ms'] as const },
    }))
    collector.addRound(results, { figure: 'wall time', baseline: '`node -e 0`' })
  }
}

async function wallTimeMs({ name, args }: Command, env: NodeJS.ProcessEnv): Promise<number> {
  const began = performance.now()
  const [exitCode]: unknown[] = await once(
    spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'inherit'] }),
    'exit',
  )
  if (exitCode !== 0) throw new Error(`${name} failed with exit code ${String(exitCode)}`)
  return performance.now() - began
}
