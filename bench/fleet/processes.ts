// A fleet is a group of processes with one client each, which run every load together against one cluster.
import { randomUUID } from 'node:crypto'
import { cpuSecondsOf } from '../cluster.ts'
import { DriverProcess } from '../peers/driver-process.ts'
import type { BuiltLibrary } from '../peers/driver-process.ts'
import { percentilesOf } from '../peers/loads.ts'
import type { Language } from '../peers/programs.ts'
import type { Figures } from '../report.ts'
import type { Cluster } from './clusters.ts'

export interface FleetLoad {
  /** The callers in each process. */
  readonly callers: number
  readonly seconds: number
  /** The rate of the whole fleet. Without it, the callers run closed loops. */
  readonly pairsPerSecond?: number
}

/** The time that the processes get to read a load and to prepare their callers. */
const startDelayMs = 100

/** These flags adapt a runtime to sharing the machine with about a hundred others. Every library gets the same ones. */
const runtimeFlags: Readonly<Record<Language, readonly string[]>> = {
  // An idle process would collect its garbage during the sample of another fleet.
  'Node.js': ['--no-memory-reducer'],
  Python: [],
  Go: [],
  // The default heaps would not fit into memory, and the optimizing compilers would occupy the cores for minutes.
  // With the lower thresholds, the CPU time per pair settles after about 300 pairs instead of several thousand.
  Java: ['-Xmx64m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:CompileThresholdScaling=0.1'],
}

export class Fleet implements Disposable {
  readonly #cluster: Cluster
  readonly #drivers: readonly DriverProcess[]
  /** A lock keeps its name in all loads, because ZooKeeper's recipes create its parent node on its first use. */
  readonly #prefix = `bench/${randomUUID().slice(0, 8)}`

  constructor(library: BuiltLibrary, cluster: Cluster, processes: number) {
    const options = { build: library.build, variables: cluster.variables, runtimeFlags: runtimeFlags[library.language] }
    this.#cluster = cluster
    this.#drivers = Array.from({ length: processes }, () => new DriverProcess(library, cluster.endpoints, options))
  }

  async run({ callers, seconds, pairsPerSecond }: FleetLoad): Promise<Figures> {
    const startAtMs = Date.now() + startDelayMs
    // The processes of a paced load are staggered, so that the pairs of the fleet are due at even intervals.
    const scheduleOf = (index: number) =>
      pairsPerSecond === undefined
        ? { startAtMs }
        : {
            startAtMs: startAtMs + (index * 1000) / pairsPerSecond,
            pairsPerSecond: pairsPerSecond / this.#drivers.length,
          }
    const serverSecondsBefore = this.#serverSeconds()
    const results = await Promise.all(
      this.#drivers.map((driver, index) =>
        driver.run({ callers, seconds, prefix: `${this.#prefix}-${index}`, isContended: false, ...scheduleOf(index) }),
      ),
    )
    const serverMicros = (this.#serverSeconds() - serverSecondsBefore) * 1e6
    const clientMicros = results.reduce((sum, { cpuMicros }) => sum + cpuMicros, 0)
    const latenciesMs = results.flatMap((result) => result.latenciesMs)
    const pairs = latenciesMs.length
    const elapsedSeconds = Math.max(...results.map((result) => result.seconds))
    return {
      ...(pairsPerSecond === undefined ? { pairs: [pairs / elapsedSeconds, '/s'] } : { rate: [pairsPerSecond, '/s'] }),
      ...percentilesOf(latenciesMs),
      'server CPU/pair': [serverMicros / pairs, 'µs'],
      'client CPU/pair': [clientMicros / pairs, 'µs'],
    }
  }

  [Symbol.dispose](): void {
    for (const driver of this.#drivers) driver[Symbol.dispose]()
  }

  #serverSeconds(): number {
    return this.#cluster.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0)
  }
}
