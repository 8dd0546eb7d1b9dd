// `npm run bench -- deployment` measures what an application sees: each system through its Node.js library, with nodes
// that are about 2 ms apart (relay.ts), and a load far below capacity. The application is in the zone of the node that
// it calls, so its own connection is not delayed.
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { measureClosedLoop, measureFixedRate, measureHandover } from './loads.ts'
import { relayRoundTripMs, Relays } from './relay.ts'

export const pairsPerSecond = 50
export const relayLoad = 'the relay'

/** The warm-up, as a multiple of one sample. */
const warmUpSamples = { jitCompiled: 3, native: 1 }

export async function measureDeployment(settings: Settings, collector: Collector): Promise<void> {
  const { rounds, loadSeconds: seconds } = settings
  collector.add(relayLoad, { 'round trip': [await relayRoundTripMs(), 'ms'] })
  await using relays = new Relays()
  await using running = await Running.start(replicatedContenders(settings), relays.network)
  for (const [{ name, modes, isJitCompiled }, system] of running.systems) {
    const warmUp = seconds * (isJitCompiled ? warmUpSamples.jitCompiled : warmUpSamples.native)
    for (const at of ['leader', 'follower'] as const)
      await collector.sample(`warm-up, ${name}`, warmUp, () =>
        measureClosedLoop(system, { clients: 16, mode: modes[0], at, seconds: warmUp / 2, isContended: false }),
      )
  }
  for (let round = 0; round < rounds; round++)
    for (const at of ['leader', 'follower'] as const) {
      const results = await inTurn([...running.systems], round, ([{ name, modes }, system]) =>
        collector.sample(`${at}, ${name}`, seconds, async () => ({
          ...(await measureFixedRate(system, { clients: 16, mode: modes[0], at, seconds, perSecond: pairsPerSecond })),
          ...(await measureHandover(system, { clients: 8, mode: modes[0], at, seconds: seconds / 3 })),
        })),
      )
      collector.addRound(results, { figure: 'p50', baseline: 'ZooKeeper' })
    }
}
