// `npm run bench -- go` compares the Go client with the plain HTTP driver on the same cluster, and with etcd's own Go
// client and its `concurrency.Mutex` on etcd. The method is that of peers.ts, but the Go callers run in a new process
// for each sample (go/main.go).
import { execFile, execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { thisBuild } from '../builds.ts'
import { cpuSecondsOf } from '../cluster.ts'
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, Running } from './contenders.ts'
import { etcd } from './etcd.ts'
import { byPlainHttp, holdfastOf } from './holdfast.ts'
import { measureClosedLoop, percentilesOf } from './loads.ts'
import { installMissing } from './packages.ts'
import type { Contender, ReplicatedSystem } from './system.ts'

interface Trial {
  readonly contender: Contender<ReplicatedSystem>
  readonly mode: string
  readonly clients: number
}

const program = join(thisBuild.directory, 'node_modules/.cache/holdfast-bench/go-clients')
const byGoClient = 'Go client'
/** The warm-up of each mode of the JIT-compiled nodes, as a multiple of one sample. */
const warmUpSamples = 8

export async function measureGoClients(
  { rounds, loadSeconds, isWanted }: Settings,
  collector: Collector,
): Promise<void> {
  const source = join(thisBuild.directory, 'bench/peers/go')
  execFileSync('go', ['build', '-trimpath', '-o', program, '.'], { cwd: source, stdio: 'inherit' })
  const holdfast = holdfastOf(thisBuild)
  const drivers = [
    { contender: holdfast, mode: byPlainHttp },
    ...[holdfast, ...installMissing([etcd])].map((contender) => ({ contender, mode: byGoClient })),
  ].filter(({ contender }) => isWanted(contender.name))
  await using running = await Running.start(new Set(drivers.map(({ contender }) => contender)))
  const sample = (trial: Trial, seconds: number, label = `C = ${trial.clients}`) =>
    collector.sample(`${label}, ${trial.contender.name}, ${trial.mode}`, seconds, () => {
      const system = running.systemOf(trial.contender)
      return trial.mode === byGoClient
        ? measureGoCallers(system, trial, seconds)
        : measureClosedLoop(system, { ...trial, at: 'leader', isContended: false, seconds })
    })
  for (const driver of drivers)
    await sample(
      { ...driver, clients: 64 },
      loadSeconds * (driver.contender.isJitCompiled ? warmUpSamples : 2),
      'warm-up',
    )
  for (let round = 0; round < rounds; round++)
    for (const clients of [1, 64]) {
      const results = await inTurn(drivers, round, (driver) => sample({ ...driver, clients }, loadSeconds))
      collector.addRound(results, { figure: 'pairs', baseline: byPlainHttp })
    }
}

async function measureGoCallers(
  system: ReplicatedSystem,
  { contender, clients }: Trial,
  seconds: number,
): Promise<Figures> {
  const { host, port } = await system.leaderAddress()
  const endpoint = `http://${host}:${port}`
  const flags = { system: contender.name, endpoint, callers: clients, duration: `${seconds}s` }
  const args = Object.entries(flags).map(([flag, value]) => `-${flag}=${value}`)
  const serverSeconds = () => system.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0)
  const before = serverSeconds()
  const { stdout } = await promisify(execFile)(program, args, { maxBuffer: 2 ** 28, timeout: (seconds + 20) * 1000 })
  const result: { seconds: number; cpuMicros: number; latenciesMs: number[]; allPairs: number } = JSON.parse(stdout)
  const pairs = result.latenciesMs.length
  return {
    pairs: [pairs / result.seconds, '/s'],
    ...percentilesOf(result.latenciesMs),
    'server CPU/pair': [((serverSeconds() - before) * 1e6) / result.allPairs, 'µs'],
    'client CPU/pair': [result.cpuMicros / pairs, 'µs'],
  }
}
