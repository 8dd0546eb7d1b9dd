// `npm run bench -- peers` compares Holdfast with other lock stores on one machine. Each runs as a cluster on loopback
// under the same closed-loop clients. Measurements are interleaved, so that machine noise affects all systems equally.
// bench/README.md explains how the comparison is kept fair.
import { cpuSecondsOf } from '../cluster.ts'
import { seconds } from '../acquire-release.ts'
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { percentile } from '../statistics.ts'
import { replicatedContenders, Running } from './contenders.ts'
import { holdfastWithRedisPort } from './holdfast.ts'
import { installMissing } from './packages.ts'
import { nodeRedlocks, redlocks } from './redlock.ts'
import { connectionEach, sharedConnectionCount } from './system.ts'
import type { Contender, System } from './system.ts'

interface Trial {
  readonly clients: number
  /** Whether all clients queue for the same lock. */
  readonly isQueue: boolean
  readonly contender: Contender
  readonly mode: string
}

/** The start of each turn, in which the load settles, is not measured. */
const settlingSeconds = 0.5
/** The warm-up, as a multiple of one turn. The short one is for the benchmark's own clients, which are JIT-compiled. */
const warmUpTurns = { jitCompiled: 24, native: 1 }
const longestWarmUpSeconds = 40

export async function measurePeers(settings: Settings, collector: Collector): Promise<void> {
  // `--only` selects loads here, not systems.
  const contenders = [...replicatedContenders({ ...settings, isWanted: () => true }), ...installMissing(redlocks)]
  const oneLock = contenders.flatMap((contender) =>
    contender.queueModes.map((mode) => ({ clients: 64, isQueue: true, contender, mode })),
  )
  await interleave(
    [...[1, 16, 64, 256].map((clients) => onOwnLocks(clients, contenders)), oneLock],
    settings,
    collector,
  )
}

export async function measureRedisPort(settings: Settings, collector: Collector): Promise<void> {
  const contenders = installMissing([...settings.builds.map(holdfastWithRedisPort), ...nodeRedlocks])
  await interleave([onOwnLocks(64, contenders)], settings, collector)
}

function onOwnLocks(clients: number, contenders: readonly Contender[]): readonly Trial[] {
  // A few clients have a connection each in the shared mode too.
  const isDistinct = (mode: string): boolean => mode !== connectionEach || clients > sharedConnectionCount
  return contenders.flatMap((contender) =>
    contender.modes.filter(isDistinct).map((mode) => ({ clients, isQueue: false, contender, mode })),
  )
}

/** Each group holds the trials that are compared with each other. */
async function interleave(
  groups: readonly (readonly Trial[])[],
  { rounds, loadSeconds, isWanted }: Settings,
  collector: Collector,
): Promise<void> {
  const wanted = groups.map((group) => group.filter((trial) => isWanted(nameOf(trial))))
  await using running = await Running.start(new Set(wanted.flat().map(({ contender }) => contender)))
  for (const [contender, system] of running.systems) await warmUp(contender, system, loadSeconds)
  for (let round = 0; round < rounds; round++)
    for (const group of wanted) {
      const results = []
      // A system may still be flushing or compacting when the next turn begins, so the order alternates.
      for (const trial of round % 2 === 0 ? group : group.toReversed()) {
        const system = running.systems.get(trial.contender)
        if (system !== undefined)
          results.push({ load: nameOf(trial), figures: await measure(system, trial, loadSeconds) })
      }
      collector.addRound(results, { figure: 'pairs', baseline: 'ZooKeeper' })
    }
}

function nameOf({ clients, isQueue, contender, mode }: Trial): string {
  return `${isQueue ? `${clients} for one lock` : `C = ${clients}`}, ${contender.name}, ${mode}`
}

async function warmUp(
  { isJitCompiled, modes, queueModes }: Contender,
  system: System,
  turnSeconds: number,
): Promise<void> {
  const turns = isJitCompiled ? warmUpTurns.jitCompiled : warmUpTurns.native
  const totalSeconds = Math.min(turns * turnSeconds, longestWarmUpSeconds)
  for (const mode of queueModes) await measure(system, { clients: 64, isQueue: true, mode }, turnSeconds / 2)
  for (const mode of modes) await measure(system, { clients: 64, isQueue: false, mode }, totalSeconds / modes.length)
}

async function measure(
  system: System,
  turn: Pick<Trial, 'clients' | 'isQueue' | 'mode'>,
  forSeconds: number,
): Promise<Figures> {
  await using connected = await system.connect(turn.clients, turn.mode)
  // A server accepts connections slowly under load, so every client completes one pair before the load begins.
  await Promise.all(connected.clients.map((client) => client.pair(0)))
  const shared = { isRunning: true, isCounting: false, latenciesMs: [] as number[] }
  const loops = connected.clients.map(async (client) => {
    for (let pair = 0; shared.isRunning; pair++) {
      const began = performance.now()
      await (turn.isQueue ? client.contendedPair?.() : client.pair(pair))
      if (shared.isCounting) shared.latenciesMs.push(performance.now() - began)
    }
  })
  await seconds(settlingSeconds)
  const syncsBefore = await system.syncs()
  const before = cpuSeconds(system)
  const began = performance.now()
  shared.isCounting = true
  await seconds(forSeconds)
  shared.isCounting = false
  const elapsedSeconds = (performance.now() - began) / 1000
  const after = cpuSeconds(system)
  const syncs = (await system.syncs()) - syncsBefore
  shared.isRunning = false
  await Promise.all(loops)
  const pairs = shared.latenciesMs.length
  return {
    pairs: [pairs / elapsedSeconds, '/s'],
    p50: [percentile(shared.latenciesMs, 0.5), 'ms'],
    p99: [percentile(shared.latenciesMs, 0.99), 'ms'],
    'server CPU/pair': [((after.servers - before.servers) * 1e6) / pairs, 'µs'],
    'client CPU/pair': [((after.clients - before.clients) * 1e6) / pairs, 'µs'],
    ...(Number.isNaN(syncs) ? {} : { 'fsyncs/pair': [syncs / pairs, ''] }),
  }
}

function cpuSeconds(system: System): { servers: number; clients: number } {
  const servers = system.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0)
  return { servers, clients: cpuSecondsOf(process.pid) }
}
