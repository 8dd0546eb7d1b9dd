// `npm run bench -- languages` compares the Python and Go clients with kazoo, go-zookeeper and etcd's Go client, each
// with its own lock recipe. The method is that of peers.ts, but the callers run in a new process for each sample. Each
// `--build` runs with its own client libraries.
import { randomUUID } from 'node:crypto'
import { cpuSecondsOf } from '../cluster.ts'
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { DriverProcess, installDrivers, libraries, withBuilds } from './driver-process.ts'
import type { BuiltLibrary, DriverLoad, Library } from './driver-process.ts'
import { percentilesOf, rewarming, settlingSeconds } from './loads.ts'
import type { ReplicatedSystem } from './system.ts'

export interface Trial {
  readonly library: BuiltLibrary
  readonly system: ReplicatedSystem
}

export const loads = [
  { name: 'C = 1', callers: 1, isContended: false },
  { name: 'C = 64', callers: 64, isContended: false },
  { name: '64 for one lock', callers: 64, isContended: true },
]
/** The first warm-up of each system under each load, as a multiple of one sample. */
const warmUpSamples = 6
/** A contended load runs longer, so that each caller gets several turns. */
export const contendedSamples = 3

export async function measureLanguages(settings: Settings, collector: Collector): Promise<void> {
  const { builds, rounds, loadSeconds, isWanted } = settings
  const wanted = withBuilds(libraries, builds).filter((library) => isWanted(nameOf(library)))
  installDrivers(wanted)
  const isUsed = (name: string): boolean => wanted.some(({ system }) => system === name)
  await using running = await Running.start(replicatedContenders({ builds, isWanted: isUsed }))
  const trials: Trial[] = []
  for (const [{ name }, system] of running.systems) {
    const own = wanted.filter((library) => library.system === name).map((library) => ({ library, system }))
    trials.push(...own)
    const seconds = (warmUpSamples * loadSeconds) / own.length
    for (const trial of own)
      for (const load of loads)
        await collector.sample(`warm-up, ${nameOf(trial.library)}`, seconds, () => measure(trial, { ...load, seconds }))
  }
  for (let round = 0; round < rounds; round++)
    for (const load of loads)
      for (const language of ['Python', 'Go']) {
        const compared = trials.filter(({ library }) => library.language === language)
        const results = await inTurn(compared, round, (trial) =>
          collector.sample(`${load.name}, ${nameOf(trial.library)}`, loadSeconds, () =>
            measure(trial, { ...load, seconds: load.isContended ? contendedSamples * loadSeconds : loadSeconds }),
          ),
        )
        collector.addRound(results, { figure: 'pairs', baseline: 'ZooKeeper' })
      }
}

async function measure({ library, system }: Trial, load: Omit<DriverLoad, 'prefix'>): Promise<Figures> {
  const { host, port } = await system.leaderAddress()
  using driver = new DriverProcess(library, [`${host}:${port}`], { build: library.build })
  return await measureDriver(driver, system, load)
}

export async function measureDriver(
  driver: DriverProcess,
  system: Pick<ReplicatedSystem, 'pids'>,
  load: Omit<DriverLoad, 'prefix'>,
  namespace = '',
): Promise<Figures> {
  const prefix = namespace + randomUUID().slice(0, 8)
  await driver.run({ prefix, callers: rewarming.clients, isContended: false, seconds: rewarming.seconds })
  await driver.run({ ...load, prefix, seconds: settlingSeconds })
  const serverSeconds = (): number => system.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0)
  const before = serverSeconds()
  const { seconds, cpuMicros, latenciesMs } = await driver.run({ ...load, prefix })
  const pairs = latenciesMs.length
  return {
    pairs: [pairs / seconds, '/s'],
    ...percentilesOf(latenciesMs),
    'server CPU/pair': [((serverSeconds() - before) * 1e6) / pairs, 'µs'],
    'client CPU/pair': [cpuMicros / pairs, 'µs'],
  }
}

export function nameOf({ system, label }: Library): string {
  return `${system}, ${label}`
}
