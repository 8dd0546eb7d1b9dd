// `npm run bench -- peers` compares Holdfast with other lock stores on one machine. Each runs as a cluster on loopback
// under the same closed-loop clients. Measurements are interleaved, so that machine noise affects all systems equally.
// bench/README.md explains how the comparison is kept fair.
import { cpuSecondsOf } from '../cluster.ts'
import { seconds } from '../acquire-release.ts'
import type { Collector } from '../report.ts'
import { percentile } from '../statistics.ts'
import { etcd } from './etcd.ts'
import { holdfast, holdfastWithRedisPort } from './holdfast.ts'
import { installMissing } from './packages.ts'
import { nodeRedlocks, redlocks } from './redlock.ts'
import type { Contender, System } from './system.ts'
import { zooKeeper } from './zookeeper.ts'

export interface PeersLoad {
  readonly rounds: number
  /** Duration of one measurement, excluding the first second, in which the load settles. */
  readonly loadSeconds: number
  isWanted(load: string): boolean
}

interface Trial {
  readonly clients: number
  /** Whether all clients queue for the same lock. */
  readonly isQueue: boolean
  readonly contender: Contender
  readonly mode: string
}

const settlingSeconds = 1
const warmUpSeconds = 40

export async function measurePeers(load: PeersLoad, collector: Collector): Promise<void> {
  const contenders = installMissing([holdfast, etcd, zooKeeper, ...redlocks])
  const ownLocks = [1, 16, 64, 256].flatMap((clients) => onOwnLocks(clients, contenders))
  const oneLock = contenders.flatMap((contender) =>
    contender.queueModes.map((mode) => ({ clients: 64, isQueue: true, contender, mode })),
  )
  await interleave([...ownLocks, ...oneLock], load, collector)
}

export async function measureRedisPort(load: PeersLoad, collector: Collector): Promise<void> {
  await interleave(onOwnLocks(64, installMissing([holdfastWithRedisPort, ...nodeRedlocks])), load, collector)
}

function onOwnLocks(clients: number, contenders: readonly Contender[]): readonly Trial[] {
  return contenders.flatMap((contender) =>
    contender.modes.map((mode) => ({ clients, isQueue: false, contender, mode })),
  )
}

async function interleave(trials: readonly Trial[], load: PeersLoad, collector: Collector): Promise<void> {
  const turns = trials.filter((turn) => load.isWanted(nameOf(turn)))
  const running = new Map<Contender, System>()
  try {
    for (const contender of new Set(turns.map((turn) => turn.contender)))
      running.set(contender, await startWarm(contender))
    for (let round = 0; round < load.rounds; round++)
      for (const turn of turns) {
        const system = running.get(turn.contender)
        if (system !== undefined) collector.add(nameOf(turn), await measure(system, turn, load.loadSeconds))
      }
  } finally {
    for (const system of running.values()) await system[Symbol.asyncDispose]()
  }
}

function nameOf({ clients, isQueue, contender, mode }: Trial): string {
  return `${isQueue ? `${clients} for one lock` : `C = ${clients}`}, ${contender.name}, ${mode}`
}

async function startWarm(contender: Contender): Promise<System> {
  const system = await contender.start()
  if (contender.needsWarmUp)
    for (const mode of contender.modes)
      await measure(system, { clients: 64, isQueue: false, mode }, warmUpSeconds / contender.modes.length)
  return system
}

type Measurements = Parameters<Collector['add']>[1]

async function measure(
  system: System,
  turn: Pick<Trial, 'clients' | 'isQueue' | 'mode'>,
  forSeconds: number,
): Promise<Measurements> {
  await using connected = await system.connect(turn.clients, turn.mode)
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
    'pair, p50': [percentile(shared.latenciesMs, 0.5), 'ms'],
    'pair, p99': [percentile(shared.latenciesMs, 0.99), 'ms'],
    'CPU of all servers per pair': [((after.servers - before.servers) * 1e6) / pairs, 'us'],
    'CPU of the clients per pair': [((after.clients - before.clients) * 1e6) / pairs, 'us'],
    ...(Number.isNaN(syncs) ? {} : { 'fsyncs per pair, all servers': [syncs / pairs, ''] }),
  }
}

function cpuSeconds(system: System): { servers: number; clients: number } {
  const servers = system.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0)
  return { servers, clients: cpuSecondsOf(process.pid) }
}
