// How long a process could not run because others had the CPU. If it must act at a certain time, it may be that much
// late, and the machine is to blame. Linux reports this for the first thread of each process; elsewhere the answer is
// always 0.
import { readFileSync } from 'node:fs'

/** Older waits no longer explain a delay. */
const rememberedMs = 10_000

interface Look {
  readonly at: number
  /** In milliseconds: for how long it has run, and for how long it has waited to run. */
  readonly ranMs: number
  readonly waitedMs: number
  readonly wantsToRun: boolean
}

/** What a test of this file replaces. */
interface System {
  now(): number
  read(path: string): string
}

const realSystem: System = { now: () => performance.now(), read: (path) => readFileSync(path, 'latin1') }

export class CpuWait {
  readonly #pid: number
  readonly #system: System
  /** Starts when the process starts, with no waits yet. */
  #looks: readonly Look[]
  /** Since when it has been waiting without interruption; null if it is not waiting. */
  #since: number | null = null

  constructor(pid: number, system = realSystem) {
    this.#pid = pid
    this.#system = system
    this.#looks = [{ at: system.now(), ranMs: 0, waitedMs: 0, wantsToRun: false }]
  }

  /**
   * The time it has waited in the last ten seconds. Call it often: a wait that is not over yet is only noticed that
   * way.
   */
  lastlyMs(): number {
    const look = lookAt(this.#pid, this.#system)
    if (look === null) return 0
    const last = this.#looks.at(-1)
    const isKept = last?.wantsToRun === true && look.wantsToRun && look.ranMs === last.ranMs
    this.#since = isKept ? (this.#since ?? last.at) : null
    this.#looks = [...this.#looks.filter(({ at }) => at > look.at - rememberedMs), look]
    const before = this.#looks[0] ?? look
    return look.waitedMs - before.waitedMs + (this.#since === null ? 0 : look.at - this.#since)
  }
}

/** How long this process has waited for a CPU since its start, in milliseconds. */
export function cpuWaitMs(): number {
  return lookAt(process.pid, realSystem)?.waitedMs ?? 0
}

function lookAt(pid: number, system: System): Look | null {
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
