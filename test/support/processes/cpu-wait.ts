// Measures how long a process was runnable but waited for a CPU. Tests allow it to be that much late on a busy machine.
// Linux reports this for each process's main thread; on other systems the result is always 0.
import { readFileSync } from 'node:fs'

/** Only waits within this window can explain a delay. */
const windowMs = 10_000

interface Sample {
  readonly at: number
  /** Total time spent running, and waiting for a CPU, in milliseconds. */
  readonly ranMs: number
  readonly waitedMs: number
  readonly wantsToRun: boolean
}

/** The clock and file access, which tests replace. */
interface System {
  now(): number
  read(path: string): string
}

const realSystem: System = { now: () => performance.now(), read: (path) => readFileSync(path, 'latin1') }

export class CpuWait {
  readonly #pid: number
  readonly #system: System
  /** Recent samples. The first is a zero sample for the start of the process. */
  #samples: readonly Sample[]
  /** The start of the current uninterrupted wait; null if the process is not waiting. */
  #since: number | null = null

  constructor(pid: number, system = realSystem) {
    this.#pid = pid
    this.#system = system
    this.#samples = [{ at: system.now(), ranMs: 0, waitedMs: 0, wantsToRun: false }]
  }

  /**
   * Returns the CPU wait of the last ten seconds. Call it often, because an ongoing wait is detected only by comparing
   * samples.
   */
  recentMs(): number {
    const sample = sampleOf(this.#pid, this.#system)
    if (sample === null) return 0
    const last = this.#samples.at(-1)
    const isStillWaiting = last?.wantsToRun === true && sample.wantsToRun && sample.ranMs === last.ranMs
    this.#since = isStillWaiting ? (this.#since ?? last.at) : null
    this.#samples = [...this.#samples.filter(({ at }) => at > sample.at - windowMs), sample]
    const before = this.#samples[0] ?? sample
    return sample.waitedMs - before.waitedMs + (this.#since === null ? 0 : sample.at - this.#since)
  }
}

/** How long this process has waited for a CPU since its start, in milliseconds. */
export function cpuWaitMs(): number {
  return sampleOf(process.pid, realSystem)?.waitedMs ?? 0
}

function sampleOf(pid: number, system: System): Sample | null {
  try {
    const at = system.now()
    const [ran = 0, waited = 0] = system.read(`/proc/${pid}/schedstat`).split(' ').map(Number)
    const stat = system.read(`/proc/${pid}/stat`)
    const wantsToRun = stat.slice(stat.lastIndexOf(')') + 2).startsWith('R')
    return { at, ranMs: ran / 1e6, waitedMs: waited / 1e6, wantsToRun }
  } catch {
    return null
  }
}
