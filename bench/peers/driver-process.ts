// Runs callers of a library in a process of their own, whose source is in node/, python/, go/ or java/. The process gets
// the library and the servers' addresses as arguments. It reads one load per line, and prints one result for each.
import { createInterface } from 'node:readline'
import { thisBuild } from '../builds.ts'
import type { Build } from '../builds.ts'
import { installProgram, startProgram } from './programs.ts'
import type { Language, ProgramOptions, ProgramProcess } from './programs.ts'

export interface Library {
  readonly language: Language
  readonly system: string
  /** Its name in the driver's arguments. */
  readonly id: string
  /** Its name in the tables. */
  readonly label: string
}

/** A library, and the build that its driver is compiled with. The system of a Holdfast client is its build's name. */
export interface BuiltLibrary extends Library {
  readonly build: Build
}

export interface DriverLoad {
  readonly callers: number
  /** The first segment of the lock names. */
  readonly prefix: string
  readonly isContended: boolean
  /**
   * If given, each caller acquires this many locks of its own with a TTL of ten minutes, and then releases them. Each of
   * those pairs gets an equal share of the time as its latency.
   */
  readonly locksPerCaller?: number
  /** Each caller completes at least one pair, even if this is 0. */
  readonly seconds: number
  /** When the load starts, in milliseconds since the Unix epoch. By default it starts at once. */
  readonly startAtMs?: number
  /**
   * If given, pairs are due at this rate and the callers take them in turn. Each pair is timed from when it was due.
   * By default, a caller's next pair is due when its previous one ends.
   */
  readonly pairsPerSecond?: number
}

export interface DriverResult {
  /** The time from the start of the load until its last pair ended. */
  readonly seconds: number
  readonly cpuMicros: number
  readonly latenciesMs: readonly number[]
}

export const libraries: readonly Library[] = [
  { language: 'Python', system: 'Holdfast', id: 'blocking', label: 'Python `Client`' },
  { language: 'Python', system: 'Holdfast', id: 'asyncio', label: 'Python `AsyncClient`' },
  { language: 'Python', system: 'ZooKeeper', id: 'kazoo', label: 'Python `kazoo`' },
  { language: 'Go', system: 'Holdfast', id: 'holdfast', label: 'Go `Client`' },
  { language: 'Go', system: 'ZooKeeper', id: 'zookeeper', label: 'Go `go-zookeeper`' },
  { language: 'Go', system: 'etcd', id: 'etcd', label: 'Go `clientv3`' },
]
export const holdfastLibraries = libraries.filter(({ system }) => system === 'Holdfast')
export const javaLibraries: readonly Library[] = [
  { language: 'Java', system: 'Holdfast', id: 'holdfast', label: 'Java `HoldfastClient`' },
  { language: 'Java', system: 'ZooKeeper', id: 'curator', label: 'Curator `InterProcessMutex`' },
]
export const nodeLibrary: Library = {
  language: 'Node.js',
  system: 'Holdfast',
  id: 'holdfast',
  label: 'Node.js `LockClient`',
}
export const nodeLibraries: readonly Library[] = [
  nodeLibrary,
  { language: 'Node.js', system: 'ZooKeeper', id: 'zookeeper', label: 'Node.js `node-zookeeper-client`' },
  { language: 'Node.js', system: 'etcd', id: 'etcd', label: 'Node.js `etcd3`' },
]

/** Returns each of Holdfast's clients once for every build, and the other libraries once. */
export function withBuilds(all: readonly Library[], builds: readonly Build[]): readonly BuiltLibrary[] {
  return all.flatMap((library) =>
    library.system === thisBuild.name
      ? builds.map((build) => ({ ...library, system: build.name, build }))
      : [{ ...library, build: thisBuild }],
  )
}

/** Installs each driver that these libraries need once. */
export function installDrivers(used: readonly BuiltLibrary[]): void {
  for (const [build, ofBuild] of Map.groupBy(used, (library) => library.build))
    for (const language of new Set(ofBuild.map((library) => library.language)))
      installProgram({ kind: 'driver', language }, build)
}

/** A driver reads its input only between loads, so one whose cluster is gone would retry forever. */
const running = new Set<ProgramProcess>()
process.once('exit', () => {
  for (const child of running) child.kill()
})

export class DriverProcess implements Disposable {
  readonly #library: Library
  readonly #child: ProgramProcess
  readonly #results: AsyncIterator<string>

  /** Each address has the form `host:port`. Holdfast's clients also take URLs. */
  constructor(library: Library, addresses: readonly string[], options: ProgramOptions = {}) {
    this.#library = library
    this.#child = startProgram({ kind: 'driver', language: library.language }, [library.id, ...addresses], options)
    running.add(this.#child)
    // If the process has exited, `run` reports that instead of the failed write.
    this.#child.stdin.on('error', () => {})
    this.#results = createInterface(this.#child.stdout)[Symbol.asyncIterator]()
  }

  async run(load: DriverLoad): Promise<DriverResult> {
    this.#child.stdin.write(`${JSON.stringify(load)}\n`)
    const line = await this.#results.next()
    if (line.done === true) throw new Error(`the driver of ${this.#library.label} has exited`)
    return JSON.parse(line.value)
  }

  /** Acquires and releases a free lock. */
  async pair(prefix: string): Promise<void> {
    await this.run({ callers: 1, prefix, isContended: false, seconds: 0 })
  }

  /** Runs pairs until one has completed that began after the failure, and returns the time since the failure. */
  async outage(prefix: string, failure: { readonly at: number }): Promise<number> {
    for (;;) {
      const isAfter = performance.now() >= failure.at
      await this.pair(prefix)
      if (isAfter) return performance.now() - failure.at
    }
  }

  [Symbol.dispose](): void {
    running.delete(this.#child)
    this.#child.kill()
  }
}
