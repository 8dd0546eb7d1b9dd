// `npm run bench -- overload` sends bursts of acquires to each system's leader, and reports what they cost a bystander
// (bystander.ts). Holdfast also gets a burst from its real clients (holder-burst.ts). Each sample has a new cluster.
// The figures are totals and worst cases over all rounds.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import type { Collector, Figures, Result } from '../report.ts'
import type { Settings } from '../settings.ts'
import type { BystanderReport } from './bystander.ts'
import { replicatedContenders } from './contenders.ts'
import { installHolders, sampleHolderBurst } from './holder-burst.ts'
import { openLease } from './lease-drivers.ts'
import type { Lease } from './lease-drivers.ts'
import type { Contender, ReplicatedSystem } from './system.ts'

interface Burst {
  readonly connections: number
  readonly callsEach: number
  readonly locksPerCall: number
}

const bursts: Readonly<Record<string, Burst>> = {
  '5,000 multi-locks': { connections: 20, callsEach: 250, locksPerCall: 64 },
  '10,000 connections': { connections: 10_000, callsEach: 1, locksPerCall: 1 },
}
/** A sample of a peer takes much longer, so the peers run only in every fifth round. */
const peerEvery = 5
/** A sample of the real clients lasts for two TTLs, so they run in every other round. */
const holdersEvery = 2
/** ZooKeeper's listen backlog is 50. */
const connectionsAtOnce = 40
const burstMaxMs = 15_000
const afterBurstMs = 1500

export async function measureOverload(settings: Settings, collector: Collector): Promise<void> {
  await measureThinBursts(settings, collector)
  await measureHolderBursts(settings, collector)
}

async function measureThinBursts(settings: Settings, collector: Collector): Promise<void> {
  const isWanted = (system: string) => Object.keys(bursts).some((name) => settings.isWanted(`${name}, ${system}`))
  const contenders = replicatedContenders({ ...settings, isWanted })
  for (const [name, burst] of Object.entries(bursts))
    for (const contender of contenders) {
      const load = `${name}, ${contender.name}`
      if (!settings.isWanted(load)) continue
      const samples: Figures[] = []
      for (let round = 0; round < settings.rounds; round += contender.needs === null ? 1 : peerEvery) {
        const result = await collector.sample(load, 120, () => sample(contender, burst))
        if (result !== null) samples.push(result.figures)
      }
      if (samples.length > 0) collector.add(load, summarize(samples))
    }
}

async function measureHolderBursts({ builds, rounds, isWanted }: Settings, collector: Collector): Promise<void> {
  const trials = (['plaintext', 'TLS and keys'] as const)
    .flatMap((access) =>
      builds.map((build) => ({ access, build, load: `1,500 holders with ${access}, ${build.name}` })),
    )
    .filter(({ load }) => isWanted(load))
  for (const build of new Set(trials.map((trial) => trial.build))) installHolders(build)
  const results: Result[] = []
  for (let round = 0; round < rounds; round += holdersEvery)
    for (const { access, build, load } of trials) {
      const result = await collector.sample(load, 120, () => sampleHolderBurst(access, build))
      if (result !== null) results.push(result)
    }
  for (const { load } of trials) {
    const samples = results.filter((result) => result.load === load).map(({ figures }) => figures)
    if (samples.length > 0) collector.add(load, summarize(samples))
  }
}

function summarize(samples: readonly Figures[]): Figures {
  const valuesOf = (figure: string): number[] => samples.map((figures) => figures[figure]?.[0] ?? NaN)
  const total = (figure: string): number => valuesOf(figure).reduce((sum, value) => sum + value, 0)
  return {
    rounds: [samples.length, ''],
    'lost leases': [total('lost leases'), ''],
    elections: [total('elections'), ''],
    'slowest call': [Math.max(...valuesOf('slowest call')), 'ms'],
    granted: [total('granted') / samples.length, '%'],
  }
}

async function sample(contender: Contender<ReplicatedSystem>, burst: Burst): Promise<Figures> {
  await using system = await contender.start()
  const target = { system: contender.name, address: await system.leaderAddress() }
  const leases: Lease[] = []
  using _leases = { [Symbol.dispose]: () => leases.forEach((lease) => lease.close()) }
  while (leases.length < burst.connections) {
    const length = Math.min(connectionsAtOnce, burst.connections - leases.length)
    const open = (): Promise<Lease> => openLease({ ...target, ttlMs: 600_000, isPipelined: burst.callsEach > 1 })
    leases.push(...(await Promise.all(Array.from({ length }, open))))
  }
  const calls = leases.flatMap((lease, connection) =>
    Array.from({ length: burst.callsEach }, (_, call) =>
      lease.prepareAcquire(Array.from({ length: burst.locksPerCall }, (__, part) => `${connection}-${call}-${part}`)),
    ),
  )
  const bystander = new Worker(new URL('bystander.ts', import.meta.url), { workerData: target })
  await using _bystander = { [Symbol.asyncDispose]: async () => void (await bystander.terminate()) }
  await once(bystander, 'message')
  const electionsBefore = await system.elections()
  let granted = 0
  const sent = calls.map(async (send) => void ((await send()) && granted++))
  await Promise.race([Promise.allSettled(sent), sleep(burstMaxMs)])
  await sleep(afterBurstMs)
  bystander.postMessage('report')
  const [{ lostLeases, slowestMs }] = (await once(bystander, 'message')) as [BystanderReport]
  return {
    'lost leases': [lostLeases, ''],
    elections: [(await system.elections()) - electionsBefore, ''],
    'slowest call': [slowestMs, 'ms'],
    granted: [(100 * granted) / calls.length, '%'],
  }
}
