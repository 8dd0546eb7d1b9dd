// `npm run bench -- java` compares the Java client with Curator's InterProcessMutex. The method is that of languages.ts,
// but each library keeps one JVM for all samples, because its compiler needs a long warm-up.
import { thisBuild } from '../builds.ts'
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { DriverProcess, javaLibraries } from './driver-process.ts'
import { contendedSamples, loads, measureDriver, nameOf } from './languages.ts'
import type { Trial } from './languages.ts'
import { installProgram } from './programs.ts'

/** The warm-up of each library under each load, as a multiple of one sample. */
const warmUpSamples = 10

export async function measureJava({ rounds, loadSeconds }: Settings, collector: Collector): Promise<void> {
  installProgram({ kind: 'driver', language: 'Java' })
  const isWanted = (name: string): boolean => javaLibraries.some(({ system }) => system === name)
  await using running = await Running.start(replicatedContenders({ builds: [thisBuild], isWanted }))
  const trials: (Trial & { readonly driver: DriverProcess })[] = []
  try {
    for (const [{ name }, system] of running.systems) {
      const { host, port } = await system.leaderAddress()
      for (const library of javaLibraries.filter((each) => each.system === name))
        trials.push({ library, system, driver: new DriverProcess(library, [`${host}:${port}`]) })
    }
    for (const { driver } of trials)
      for (const load of loads) await driver.run({ ...load, prefix: 'warm-up', seconds: warmUpSamples * loadSeconds })
    for (let round = 0; round < rounds; round++)
      for (const load of loads) {
        const seconds = load.isContended ? contendedSamples * loadSeconds : loadSeconds
        const results = await inTurn(trials, round, ({ library, system, driver }) =>
          collector.sample(`${load.name}, ${nameOf(library)}`, seconds, () =>
            measureDriver(driver, system, { ...load, seconds }),
          ),
        )
        collector.addRound(results, { figure: 'pairs', baseline: 'ZooKeeper' })
      }
  } finally {
    for (const { driver } of trials) driver[Symbol.dispose]()
  }
}
