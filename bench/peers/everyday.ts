// `npm run bench -- everyday --build DIR` compares builds where most users are: a quiet cluster, a restart, one caller
// and plain HTTP. It also checks the throughput of `LockClient` under load. The methods are those of footprint.ts and
// peers.ts, and the peers use their thin drivers. Each figure comes with its ratios to the first other build and to a
// peer. To see the noise, pass a copy of that build as well.
import { print } from '../report.ts'
import type { Collector, Result } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { fill, measureIdle, measureRestart, warmUpIdle } from './footprint.ts'
import { byLockClient, byPlainHttp } from './holdfast.ts'
import { measureWarm } from './loads.ts'
import { byThinDriver } from './system.ts'
import type { Contender, ReplicatedSystem } from './system.ts'

interface Comparison {
  readonly settings: Settings
  readonly collector: Collector
  /** The peers come first and this build last, so that its cluster is the youngest. */
  readonly contenders: readonly Contender<ReplicatedSystem>[]
}

/** These durations are multiples of one sample, which lasts 0.8 s by default. */
const samples = { quiet: 5, warmUp: 12 }
const quietLocks = 100
const timeoutSeconds = { fill: 150, restart: 20 }

export async function measureEveryday(settings: Settings, collector: Collector): Promise<void> {
  const contenders = replicatedContenders({ ...settings, isWanted: () => true }).toReversed()
  for (const [name, measure] of Object.entries({ quiet, restart, load })) {
    if (measure === load ? wantedLoads(settings).length === 0 : !settings.isWanted(name)) continue
    await measure({ settings, collector, contenders })
    print(collector.report(new Date()), null)
  }
}

async function quiet(comparison: Comparison): Promise<void> {
  const { settings, collector, contenders } = comparison
  await using empty = await Running.start(contenders)
  await using filled = await Running.start(contenders)
  await Promise.all([...filled.systems.values()].map((system) => fill(system, quietLocks, { held: 0 })))
  await warmUpIdle(settings, collector)
  const measure = ({ systems }: Running<ReplicatedSystem>, state: string): Promise<Result[]> =>
    Promise.all(
      [...systems].map(async ([{ name }, system]) => ({
        load: `${state}, ${name}`,
        figures: await measureIdle(system, samples.quiet * settings.loadSeconds),
      })),
    )
  for (let round = 0; round < settings.rounds / 3; round++) {
    const groups = await Promise.all([measure(empty, 'quiet'), measure(filled, `quiet with ${quietLocks} locks`)])
    for (const results of groups) addRound(comparison, results, { figure: 'idle CPU', peer: 'etcd' })
  }
}

async function restart(comparison: Comparison): Promise<void> {
  const { settings, collector, contenders } = comparison
  await using running = await Running.start(contenders)
  const fills = [...running.systems].map(([{ name }, system]) => {
    const progress = { held: 0 }
    return collector.sample(`fill, ${name}`, timeoutSeconds.fill, () => fill(system, settings.locks, progress))
  })
  const filled = await Promise.all(fills)
  const ready = contenders.filter((_, at) => filled[at] !== null)
  for (let round = 0; round < settings.rounds / 3; round++) {
    const results = await inTurn(ready, round, (contender) =>
      collector.sample(`restart, ${contender.name}`, timeoutSeconds.restart, () =>
        measureRestart(running.systemOf(contender)),
      ),
    )
    addRound(comparison, results, { figure: 'restart', peer: 'ZooKeeper' })
  }
}

async function load(comparison: Comparison): Promise<void> {
  const { settings, collector } = comparison
  const contenders = comparison.contenders.filter(({ name }) => name !== 'etcd')
  await using running = await Running.start(contenders)
  const measure = (clients: number, mode: string, round: number, forSeconds = settings.loadSeconds) =>
    inTurn(contenders, round, (contender) =>
      collector.sample(`C = ${clients}, ${mode}, ${contender.name}`, forSeconds, () =>
        measureWarm(running.systemOf(contender), {
          clients,
          mode: contender.modes.includes(byThinDriver) ? byThinDriver : mode,
          at: 'leader',
          isContended: false,
          seconds: forSeconds,
        }),
      ),
    )
  const loads = wantedLoads(settings)
  const modes = new Set(loads.map(([, mode]) => mode))
  const warmUpSeconds = (samples.warmUp * settings.loadSeconds) / modes.size
  for (const mode of modes) {
    await measure(64, mode, 0, warmUpSeconds)
    await measure(1, mode, 0, warmUpSeconds / 2)
  }
  for (let round = 0; round < settings.rounds; round++)
    for (const [clients, mode] of loads)
      addRound(comparison, await measure(clients, mode, round), { figure: 'pairs', peer: 'ZooKeeper' })
}

/** Returns the numbers of callers and the modes that `--only` selects. */
function wantedLoads({ isWanted }: Settings): readonly (readonly [clients: number, mode: string])[] {
  const loads = [
    [1, byLockClient],
    [64, byPlainHttp],
    [64, byLockClient],
    [256, byLockClient],
  ] as const
  return loads.filter(([clients, mode]) => isWanted(`load, C = ${clients}, ${mode}`))
}

/** Adds `figure` of each result, and its ratios to the first other build and to the peer in the same round. */
function addRound(
  { settings, collector }: Comparison,
  results: readonly Result[],
  { figure, peer }: { readonly figure: string; readonly peer: string },
): void {
  for (const { load: name, figures } of results) {
    const own = figures[figure]
    if (own === undefined) continue
    collector.add(name, { [figure]: own })
    for (const baseline of [settings.builds[1]?.name, peer]) {
      const base = results.find((other) => other.load.endsWith(`, ${baseline}`))?.figures[figure]
      if (base !== undefined) collector.add(name, { [`ratio to ${baseline}`]: [own[0] / base[0], ''] })
    }
  }
}
