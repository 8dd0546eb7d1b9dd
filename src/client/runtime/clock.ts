// The clock and timers for deadlines. A holder whose machine was suspended (a laptop or VM) must see that its deadline
// has passed, so elapsed time has to include suspension. Linux has such a clock, but Node.js exposes it only in steps
// of 10 ms (`os.uptime`), while the precise monotonic clock stops during suspension. An `Instant` therefore records
// both, and elapsed time is the larger of the two: exact without a suspension, and never too short.
import { existsSync, readFileSync } from 'node:fs'
import { platform, uptime } from 'node:os'
import * as realTimers from '../../base/real-timers.ts'

export interface Instant {
  /** CLOCK_MONOTONIC. All threads of Node.js share it; for Bun and Deno, see leases/renewal/thread-clocks.ts. */
  readonly monotonicMs: number
  /** Time since boot, including suspension, up to one step too low; null if the system has no such clock. */
  readonly sinceBootMs: number | null
}

export interface Clock {
  now(): Instant
}

/** These runtimes start `process.hrtime` at zero in each thread, and round `os.uptime` to whole seconds. */
export const isBunOrDeno = 'bun' in process.versions || 'deno' in process.versions

const isLinux = platform() === 'linux'
/** systemd's `ProcSubset=pid` hides this file. */
const hasUptimeFile = isLinux && existsSync('/proc/uptime') && (!isBunOrDeno || isUptimeFileGenuine())
const hasUptime = isLinux || isBunOrDeno

/** The resolution of the time since boot, which has whole seconds unless it comes from /proc/uptime. */
export const uptimeStepMs = hasUptime && !hasUptimeFile ? 1000 : 10

/** The raw clocks, all in milliseconds. `sinceBoot` is null if the system has no such clock. */
export interface SystemClocks {
  readonly monotonic: () => number
  readonly sinceBoot: (() => number) | null
  readonly wall: () => number
}

/**
 * Builds a clock that caches the time since boot. Reading that time means reading a file (8 us), and one acquire and
 * release needs about six instants. Between readings the monotonic clock extrapolates it, until the monotonic and wall
 * clocks drift apart, which indicates a clock change or a suspension. The wall clock is used for nothing else.
 */
export function clockOf({ monotonic, sinceBoot, wall }: SystemClocks): Clock {
  if (sinceBoot === null) return { now: () => ({ monotonicMs: monotonic(), sinceBootMs: null }) }
  let read = { monotonicMs: -Infinity, sinceBootMs: 0, wallMs: 0 }
  return {
    now: () => {
      const monotonicMs = monotonic()
      const wallMs = wall()
      const sinceMs = monotonicMs - read.monotonicMs
      const driftMs = Math.abs(wallMs - read.wallMs - sinceMs)
      if (sinceMs <= readAgainMs && driftMs <= driftMaxMs) {
        return { monotonicMs, sinceBootMs: read.sinceBootMs + sinceMs }
      }
      const both = readTogether({ monotonic, sinceBoot })
      // Keep the wall time that was read before the other clocks, so that a suspension in between shows up as drift on
      // the next call. A later reading would hide it until the next full read.
      read = { ...both, wallMs }
      return both
    },
  }
}

/** Reads both clocks at the same moment, and retries if the thread was interrupted between the reads. */
function readTogether(clocks: { monotonic: () => number; sinceBoot: () => number }) {
  for (let attempt = 1; ; attempt++) {
    const before = clocks.monotonic()
    const sinceBootMs = clocks.sinceBoot()
    const monotonicMs = clocks.monotonic()
    if (monotonicMs - before < 1 || attempt === 5) return { monotonicMs, sinceBootMs }
  }
}

const readAgainMs = 1000
/** The tolerated drift. The wall clock has whole milliseconds and may run at a slightly different rate. */
const driftMaxMs = 3

function readUptimeFileMs(): number {
  return Number.parseFloat(readFileSync('/proc/uptime', 'latin1')) * 1000
}

/** A sandbox may deny the file, empty it or replace it with a constant, which would make old instants look new. */
function isUptimeFileGenuine(): boolean {
  // The file rounds down and `os.uptime` rounds up, so they can differ by slightly more than a second.
  const toleranceS = 2
  try {
    const earliestMs = (uptime() - toleranceS) * 1000
    const sinceBootMs = readUptimeFileMs()
    return sinceBootMs >= earliestMs && sinceBootMs <= (uptime() + toleranceS) * 1000
  } catch (error) {
    // All threads must choose the same clock, so a temporary lack of file descriptors does not count.
    return /^E[MN]FILE$/.test(Reflect.get(Object(error), 'code'))
  }
}

/** Reads the time since boot from /proc/uptime, as `os.uptime` does on Node.js. */
function uptimeFileReader(): () => number {
  let bootedAtMs: number | null = null
  return () => {
    try {
      const sinceBootMs = readUptimeFileMs()
      bootedAtMs = realTimers.monotonicMs() - sinceBootMs
      return sinceBootMs
    } catch (error) {
      if (bootedAtMs === null) throw error
      // A process that has run out of file descriptors keeps its locks. The whole seconds still reveal a suspension.
      return Math.max(realTimers.monotonicMs() - bootedAtMs, (uptime() - 1) * 1000)
    }
  }
}

function sinceBootReader(): SystemClocks['sinceBoot'] {
  if (isBunOrDeno && hasUptimeFile) return uptimeFileReader()
  return hasUptime ? () => uptime() * 1000 : null
}

export const systemClock: Clock = clockOf({
  monotonic: realTimers.monotonicMs,
  sinceBoot: sinceBootReader(),
  wall: () => Date.now(),
})

/** The elapsed milliseconds. It never underestimates, as long as both clocks run at the rate of real time. */
export function elapsedMs(span: { readonly from: Instant; readonly to: Instant }): number {
  const { from, to } = span
  const monotonic = to.monotonicMs - from.monotonicMs
  if (from.sinceBootMs === null || to.sinceBootMs === null) return monotonic
  const sinceBoot = to.sinceBootMs - from.sinceBootMs
  // Both values are rounded. Without a suspension they differ by less than one step, and the monotonic one is precise.
  return sinceBoot > monotonic + uptimeStepMs ? sinceBoot + uptimeStepMs : monotonic
}

/**
 * How often code with a deadline checks the clock, because timers do not count suspended time. This bounds how late a
 * resumed process notices a lost lease.
 */
export const suspensionCheckMs = 100

/** Whether the clocks show that the machine was suspended between the two instants. */
export function wasSuspended(span: { readonly from: Instant; readonly to: Instant }): boolean {
  return elapsedMs(span) > span.to.monotonicMs - span.from.monotonicMs
}

/** A duration that starts at an instant, such as the validity of a lease or a delay. */
export interface Period {
  readonly from: Instant
  readonly ms: number
}

/** The time left in the period; negative once it has ended. */
export function leftMs({ from, ms }: Period, now: Instant): number {
  return ms - elapsedMs({ from, to: now })
}

/** Returns the period that ends later. */
export function laterOf(a: Period, b: Period, now: Instant): Period {
  return leftMs(b, now) > leftMs(a, now) ? b : a
}

/**
 * The safety margin: how long before its deadline a lease counts as lost. It covers the time to notify the holder and
 * the time that the holder needs to stop.
 */
export function marginMs(ttlMs: number): number {
  return Math.min(1000, Math.max(50, ttlMs / 20))
}

/**
 * The time to kill the process: shortly before the deadline, because timers fire late and a process takes time to die.
 */
export function killTime({ ttlMs }: { readonly ttlMs: number }, valid: Period): Period {
  return { from: valid.from, ms: valid.ms - marginMs(ttlMs) / 10 }
}

export interface Timer {
  cancel(): void
}

export interface Timers {
  /** Starts a timer, which keeps the process alive until it fires or is canceled. */
  setTimer(delayMs: number, fire: () => void): Timer
}

export interface Time extends Timers {
  readonly clock: Clock
}

/** The longest delay that `setTimeout` supports. Node.js fires a longer timer immediately. */
const timerMaxMs = 2 ** 31 - 1

class SystemTimer implements Timer {
  readonly timeout: NodeJS.Timeout

  constructor(delayMs: number, fire: () => void) {
    this.timeout = realTimers.setTimeout(fire, Math.min(delayMs, timerMaxMs))
  }

  cancel(): void {
    realTimers.clearTimeout(this.timeout)
  }
}

/** Starts a timer that does not keep the process alive. */
export function setBackgroundTimer(delayMs: number, fire: () => void): Timer {
  const timer = new SystemTimer(delayMs, fire)
  timer.timeout.unref()
  return timer
}

export const systemTimers: Timers = { setTimer: (delayMs, fire) => new SystemTimer(delayMs, fire) }
