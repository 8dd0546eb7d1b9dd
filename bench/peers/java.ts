// `npm run bench -- java` compares the Java client with Curator's InterProcessMutex. The method is that of languages.ts,
// but each library keeps one JVM for all samples, because its compiler needs a long warm-up.
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { DriverProcess, installDrivers, javaLibraries, withBuilds } from './driver-process.ts'
import { contendedSamples, loads, measureDriver, nameOf } from './languages.ts'
import type { Trial } from './languages.ts'

/** The warm-up of each library under each load, as a multiple of one sample. */
const warmUpSamples = 10

export async function measureJava({ builds, rounds, loadSeconds }: Settings, collector: Collector): Promise<void> {
  const libraries = withBuilds(javaLibraries, builds)
  installDrivers(libraries)
  const isWanted = (name: string): boolean => libraries.some(({ system }) => system === name)
  await using running = await Running.start(replicatedContenders({ builds, isWanted }))
  const trials: (Trial & { readonly driver: DriverProcess })[] = []
  try {
    for (const [{ name }, system] of running.systems) {
      const { host, port } = await system.leaderAddress()
      for (const library of libraries.filter((each) => each.system === name))
        trials.push({
          library,
          system,
          driver: new DriverProcess(library, [`${host}:${port}`], { build: library.build }),
        })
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
