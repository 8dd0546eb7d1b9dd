// `npm run bench -- session-locks` compares the locks of a session with the same calls without one, and with the
// libraries of ZooKeeper and etcd, whose locks are always in a session. The callers acquire all locks one by one, and then
// release them one by one. Each library keeps one process and one session for all samples.
//
// Locks without a session get a TTL that outlasts a sample, so the comparison leaves out the cost of their renewals.
import { thisBuild } from '../builds.ts'
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { DriverProcess } from './driver-process.ts'
import type { DriverLoad, Library } from './driver-process.ts'
import { installProgram } from './programs.ts'
import type { Language } from './programs.ts'

const libraries: readonly Library[] = [
  { language: 'Node.js', system: 'Holdfast', id: 'holdfast-session', label: '`LockClient` with a session' },
  { language: 'Node.js', system: 'Holdfast', id: 'holdfast', label: '`LockClient` without a session' },
  { language: 'Python', system: 'Holdfast', id: 'blocking-session', label: '`Client` with a session' },
  { language: 'Python', system: 'Holdfast', id: 'blocking', label: '`Client` without a session' },
  { language: 'Python', system: 'Holdfast', id: 'asyncio-session', label: '`AsyncClient` with a session' },
  { language: 'Python', system: 'Holdfast', id: 'asyncio', label: '`AsyncClient` without a session' },
  { language: 'Python', system: 'ZooKeeper', id: 'kazoo', label: '`kazoo`' },
  { language: 'Go', system: 'Holdfast', id: 'holdfast-session', label: '`Client` with a session' },
  { language: 'Go', system: 'Holdfast', id: 'holdfast', label: '`Client` without a session' },
  { language: 'Go', system: 'etcd', id: 'etcd', label: '`clientv3`' },
  { language: 'Java', system: 'Holdfast', id: 'holdfast-session', label: '`HoldfastClient` with a session' },
  { language: 'Java', system: 'Holdfast', id: 'holdfast', label: '`HoldfastClient` without a session' },
  { language: 'Java', system: 'ZooKeeper', id: 'curator', label: 'Curator' },
]

const fewLocks = 10
const callersOfManyLocks = 16
/** The slowest library needs about this long for each lock, which bounds the duration of a sample. */
const secondsPerLock = 0.02
/** The warm-up with few locks, as a multiple of one sample. */
const warmUpSamples = 5

interface Trial {
  readonly library: Library
  readonly driver: DriverProcess
}

export async function measureSessionLocks(settings: Settings, collector: Collector): Promise<void> {
  const wanted = libraries.filter((library) => settings.isWanted(nameOf(library)))
  const languages = new Set<Language>(wanted.map(({ language }) => language))
  for (const language of languages) installProgram({ kind: 'driver', language })
  const isUsed = (name: string): boolean => wanted.some(({ system }) => system === name)
  await using running = await Running.start(replicatedContenders({ builds: [thisBuild], isWanted: isUsed }))
  for (const language of languages) {
    const trials: Trial[] = []
    try {
      for (const [{ name }, system] of running.systems) {
        const { host, port } = await system.leaderAddress()
        const address = name === 'Holdfast' ? `http://${host}:${port}` : `${host}:${port}`
        for (const library of wanted.filter((each) => each.language === language && each.system === name))
          trials.push({ library, driver: new DriverProcess(library, [address]) })
      }
      await compare(trials, settings, collector)
    } finally {
      for (const { driver } of trials) driver[Symbol.dispose]()
    }
  }
}

async function compare(trials: readonly Trial[], settings: Settings, collector: Collector): Promise<void> {
  const { rounds, loadSeconds, locks } = settings
  const few = { callers: 1, locksPerCaller: fewLocks, seconds: loadSeconds }
  const many = { callers: callersOfManyLocks, locksPerCaller: Math.ceil(locks / callersOfManyLocks), seconds: 0 }
  for (const load of [few, many]) {
    const count = load.callers * load.locksPerCaller
    // A lock keeps its name in all samples, because ZooKeeper's recipes create its parent node on its first use.
    for (const trial of trials) await measure(trial, { ...load, seconds: warmUpSamples * load.seconds })
    for (let round = 0; round < rounds; round++) {
      const results = await inTurn(trials, round, (trial) =>
        collector.sample(`${count} locks, ${nameOf(trial.library)}`, load.seconds + count * secondsPerLock, () =>
          measure(trial, load),
        ),
      )
      collector.addRound(results, { figure: 'pairs', baseline: 'ZooKeeper' })
    }
  }
}

async function measure({ library, driver }: Trial, load: Omit<DriverLoad, 'prefix' | 'isContended'>): Promise<Figures> {
  const prefix = `${library.language}-${library.id}`
  const { seconds, cpuMicros, latenciesMs } = await driver.run({ ...load, prefix, isContended: false })
  const pairs = latenciesMs.length
  return { pairs: [pairs / seconds, '/s'], 'client CPU/pair': [cpuMicros / pairs, 'µs'] }
}

function nameOf({ language, system, label }: Library): string {
  return `${language}, ${system}, ${label}`
}
