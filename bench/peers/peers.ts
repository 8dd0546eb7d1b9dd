// `npm run bench -- peers` compares the throughput of Holdfast and other lock stores. Each runs as a cluster on loopback
// under the same closed-loop callers. These rules keep the comparison fair:
//
// - Every response waits for a quorum of disks, and all data is on one file system.
// - All systems have their default settings, except that ZooKeeper accepts more connections and longer sessions.
// - Callers connect to the leader, because spreading them over all servers is slower in every system.
// - The thin drivers share 16 connections, which is faster for etcd and ZooKeeper than a connection per caller.
// - All clusters run throughout, and are warmed up in every mode, with 64 callers and with one, which runs other code.
//   Those that are JIT-compiled get a longer warm-up. Every system gets the same short one again before each sample.
//
// `npm run bench -- redis` runs unmodified node-redlock against the leader's Redis port and against Redis in the same way.
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { holdfastWithRedisPort } from './holdfast.ts'
import { measureWarm } from './loads.ts'
import { installMissing } from './packages.ts'
import { nodeRedlocks, redlock } from './redlock.ts'
import type { Contender } from './system.ts'

interface Trial {
  readonly clients: number
  /** Whether all callers queue for the same lock. */
  readonly isContended: boolean
  readonly contender: Contender
  readonly mode: string
}

/** The warm-up, as a multiple of one sample. The short one is for the clients, which are always JIT-compiled. */
const warmUpSamples = { jitCompiled: 20, native: 3 }
const longestWarmUpSeconds = 40

export async function measurePeers(settings: Settings, collector: Collector): Promise<void> {
  // `--only` selects loads here, not systems.
  const contenders = [...replicatedContenders({ ...settings, isWanted: () => true }), ...installMissing([redlock])]
  const oneLock = contenders.flatMap((contender) =>
    contender.queueModes.map((mode) => ({ clients: 64, isContended: true, contender, mode })),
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
  return contenders.flatMap((contender) =>
    contender.modes.map((mode) => ({ clients, isContended: false, contender, mode })),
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
  const sample = (load: string, trial: Trial, seconds: number) =>
    collector.sample(load, seconds, () =>
      measureWarm(running.systemOf(trial.contender), { ...trial, at: 'leader', seconds }),
    )
  for (const contender of running.systems.keys()) {
    const samples = contender.isJitCompiled ? warmUpSamples.jitCompiled : warmUpSamples.native
    const seconds = Math.min(samples * loadSeconds, longestWarmUpSeconds) / contender.modes.length
    for (const trial of [...onOwnLocks(64, [contender]), ...onOwnLocks(1, [contender])])
      await sample(`warm-up, ${nameOf(trial)}`, trial, trial.clients === 1 ? seconds / 2 : seconds)
  }
  for (let round = 0; round < rounds; round++)
    for (const group of wanted) {
      const results = await inTurn(group, round, (trial) => sample(nameOf(trial), trial, loadSeconds))
      collector.addRound(results, { figure: 'pairs', baseline: 'ZooKeeper' })
    }
}

function nameOf({ clients, isContended, contender, mode }: Trial): string {
  return `${isContended ? `${clients} for one lock` : `C = ${clients}`}, ${contender.name}, ${mode}`
}
