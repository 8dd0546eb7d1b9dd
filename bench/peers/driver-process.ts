// Runs callers of a library in a process of their own, whose source is in python/, go/ or java/. The process gets
// the library and the servers' addresses as arguments. It reads one load per line, and prints one result for each.
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcessByStdio } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { thisBuild } from '../builds.ts'

export interface Library {
  readonly language: 'Python' | 'Go' | 'Java'
  readonly system: string
  /** Its name in the driver's arguments. */
  readonly id: string
  /** Its name in the tables. */
  readonly label: string
}

export interface DriverLoad {
  readonly callers: number
  /** The first segment of the lock names. */
  readonly prefix: string
  readonly isContended: boolean
  /** Each caller completes at least one pair, even if this is 0. */
  readonly seconds: number
}

export interface DriverResult {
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

const kazoo = 'kazoo==2.11.0'
const sources = join(thisBuild.directory, 'bench/peers')
const cache = join(thisBuild.directory, 'node_modules/.cache/holdfast-bench')
const goProgram = join(cache, 'go-driver')
const kazooDirectory = join(cache, kazoo)
const jars = join(cache, 'java')
const commands = {
  Python: ['python3', join(sources, 'python/driver.py')],
  Go: [goProgram],
  Java: ['java', '-cp', join(jars, '*'), join(sources, 'java/Driver.java')],
} as const

/** Needs Go, and Python with pip. */
export function installDrivers(): void {
  execFileSync('go', ['build', '-trimpath', '-o', goProgram, '.'], { cwd: join(sources, 'go'), stdio: 'inherit' })
  if (!existsSync(kazooDirectory))
    execFileSync('python3', ['-m', 'pip', 'install', '--quiet', '--target', kazooDirectory, kazoo], {
      stdio: 'inherit',
    })
}

/** Needs a JDK and Maven. */
export function installJavaDriver(): void {
  const options = { cwd: thisBuild.directory, stdio: 'inherit' } as const
  const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies'
  rmSync(jars, { recursive: true, force: true })
  execFileSync(
    'mvn',
    ['--batch-mode', '--quiet', '--file', join(sources, 'java'), goal, `-DoutputDirectory=${jars}`],
    options,
  )
  execFileSync(process.execPath, ['scripts/pack/java.mjs', jars], options)
}

export class DriverProcess implements Disposable {
  readonly #library: Library
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #results: AsyncIterator<string>

  /** Each address has the form `host:port`. */
  constructor(library: Library, addresses: readonly string[]) {
    const [program, ...args] = commands[library.language]
    const env = { ...process.env, PYTHONPATH: `${join(thisBuild.directory, 'clients/python/src')}:${kazooDirectory}` }
    this.#library = library
    this.#child = spawn(program, [...args, library.id, ...addresses], { env, stdio: ['pipe', 'pipe', 'inherit'] })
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
    this.#child.kill()
  }
}
