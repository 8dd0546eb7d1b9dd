// An in-process lock table that times each entry and read. Commands are encoded and batched by the same code as on a
// leader, and changes are drained as often as checkpoints would drain them.
import { readFileSync } from 'node:fs'
import { PerformanceObserver } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'
import { decodePayload, encodeCommand } from '../src/codec/command.ts'
import { asClusterTime, asClusterVersion, asNodeId, asProcessEpoch } from '../src/base/ids.ts'
import { apply } from '../src/lockfsm/apply.ts'
import { changedCount, takeDelta } from '../src/lockfsm/checkpoint/delta.ts'
import { hasBacklog } from '../src/lockfsm/rules/work-budget.ts'
import type { Command } from '../src/lockfsm/state/command.ts'
import type { Result } from '../src/lockfsm/state/outcome.ts'
import { createState, defaultLimits } from '../src/lockfsm/state/state.ts'
import { Intake } from '../src/node/commands/intake.ts'

/** A checkpoint is made after this many changes. */
const changedMax = 20_000
const room = { ordinary: Infinity, exempt: Infinity, isDiskLow: false }

interface Span {
  readonly from: number
  readonly wallMs: number
  readonly cpuMs: number
}

export interface Timings {
  readonly count: number
  /** The longest entry or read, excluding garbage collection and time in which other processes had the CPU. */
  readonly longestMs: number
  readonly longestWithGcMs: number
}

/** Returns the CPU time of the main thread only, excluding the JIT compiler and garbage collector threads. */
export function threadCpuMs(): number {
  // This call makes the kernel bring the counter up to date.
  process.cpuUsage()
  return Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6
}

export class TimedTable {
  readonly state = createState(defaultLimits)
  time = 0
  #number = 0
  #spans: Span[] = []

  constructor(version: number) {
    this.state.version = asClusterVersion(version)
  }

  /** Applies the commands in as many entries as a leader would make of them. Returns all outcomes. */
  send(commands: readonly Command[], node = 'n1'): readonly Result[] {
    const intake = new Intake(() => {})
    const results: Result[] = []
    const sender = { node: asNodeId(node), epoch: asProcessEpoch(1) }
    for (let from = 0; from < commands.length; from += 10_000) {
      const encoded = commands
        .slice(from, from + 10_000)
        .map((command) => encodeCommand({ commandId: { number: ++this.#number, ...sender }, command }))
      intake.take(sender.node, { batch: 1, commands: encoded }, room)
      while (!intake.isEmpty) for (const { result } of this.#entry(intake.pack().payload)) results.push(result)
    }
    return results
  }

  /** Applies empty entries, as a leader does, until nothing is due. */
  drain(): void {
    do this.#entry(new Uint8Array(0))
    while (hasBacklog(this.state))
  }

  timed<Value>(work: () => Value): Value {
    const from = performance.now()
    const cpu = threadCpuMs()
    const value = work()
    this.#spans.push({ from, wallMs: performance.now() - from, cpuMs: threadCpuMs() - cpu })
    return value
  }

  /** Times the entries and reads of `act`. */
  async measure(act: () => void): Promise<Timings> {
    const observer = new PerformanceObserver(() => {})
    observer.observe({ entryTypes: ['gc'] })
    this.#spans = []
    act()
    await setImmediate()
    const pauses = observer.takeRecords()
    observer.disconnect()
    let longestMs = 0
    let longestWithGcMs = 0
    for (const { from, wallMs, cpuMs } of this.#spans) {
      const within = pauses.filter(({ startTime }) => startTime >= from && startTime < from + wallMs)
      const gcMs = within.reduce((sum, { duration }) => sum + duration, 0)
      longestMs = Math.max(longestMs, Math.min(cpuMs, wallMs - gcMs))
      longestWithGcMs = Math.max(longestWithGcMs, Math.min(cpuMs, wallMs))
    }
    return { count: this.#spans.length, longestMs, longestWithGcMs }
  }

  #entry(payload: Uint8Array) {
    if (changedCount(this.state) > changedMax) {
      const delta = takeDelta(this.state)
      while (delta.take(1_000).length > 0);
    }
    const entry = { time: asClusterTime(this.time), commands: decodePayload(payload) }
    return this.timed(() => apply(this.state, entry))
  }
}
