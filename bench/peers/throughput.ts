// `npm run bench -- throughput --build DIR` compares the throughput of builds in interleaved rounds, on loopback and with
// a round trip of 100 ms between the nodes. Each figure comes with its ratio to the first other build in the same round.
import type { Collector, Result } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, Running } from './contenders.ts'
import { byLockClient, byPlainHttp, holdfastOf } from './holdfast.ts'
import { measureWarm } from './loads.ts'
import { SlowLinks } from './slow-links.ts'

const roundTripMs = 100
const warmUpSamples = 6

export async function measureThroughput(settings: Settings, collector: Collector): Promise<void> {
  for (const network of ['loopback', `${roundTripMs} ms`]) await measureOn(network, settings, collector)
}

async function measureOn(network: string, settings: Settings, collector: Collector): Promise<void> {
  const { builds, rounds, loadSeconds, isWanted } = settings
  const loads = [1, 64, 256]
    .flatMap((clients) => [byLockClient, byPlainHttp].map((mode) => ({ clients, mode })))
    .filter(({ clients, mode }) => isWanted(`${network}, C = ${clients}, ${mode}`))
  if (loads.length === 0) return
  const isDistant = network !== 'loopback'
  using links = new SlowLinks()
  await using running = await Running.start(builds.map(holdfastOf), isDistant ? links.network : undefined)
  const systems = [...running.systems]
  const measure = async (load: (typeof loads)[number], round: number, seconds: number): Promise<readonly Result[]> => {
    const sample = ([{ name }, system]: (typeof systems)[number]): Promise<Result | null> =>
      collector.sample(`${network}, C = ${load.clients}, ${load.mode}, ${name}`, seconds, async () => {
        const figures = await measureWarm(system, { ...load, at: 'leader', isContended: false, seconds })
        return Object.fromEntries(Object.entries(figures).filter(([each]) => /^(?:pairs|server CPU)/.test(each)))
      })
    // Distant clusters mostly wait for the network, so they can share each interval.
    if (isDistant && round >= 0) return (await Promise.all(systems.map(sample))).filter((result) => result !== null)
    return inTurn(systems, round, sample)
  }
  for (const mode of new Set(loads.map((load) => load.mode)))
    await measure({ clients: 64, mode }, -1, warmUpSamples * loadSeconds)
  links.delay({ index: 'all', pid: NaN, roundTripMs })
  for (let round = 0; round < rounds; round++)
    for (const load of loads)
      collector.addRound(await measure(load, round, loadSeconds), { figure: 'pairs', baseline: builds[1]?.name ?? '' })
}
