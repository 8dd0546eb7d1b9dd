// Preloaded into nodes (`node --import`) to measure event loop pauses and heap size. /metrics is too coarse for pauses
// of a few milliseconds within a chosen interval. On a small, busy machine most pauses come from other processes using
// the CPU, so the probe also reports the thread's own CPU time in each pause. It replies to IPC messages from the
// parent and does not keep the process alive.
import { closeSync, openSync, readSync } from 'node:fs'
import { createHistogram } from 'node:perf_hooks'

/** The sampling interval. Shorter pauses are not detected. */
const sampleIntervalMs = 2

/** The probe's reply to the parent process. */
export interface ProbeReply {
  /** Event loop pauses since the previous reply. */
  readonly pauses: Pauses
  /** Heap size after a full garbage collection if the parent sent `memory`, otherwise null. */
  readonly heapBytes: number | null
  /** The sockets, timers and requests that keep the event loop alive. */
  readonly handles: number
}

/** The longest pause, and the 99.9th percentile. */
export interface Pauses {
  readonly maxMs: number
  readonly p999Ms: number
  /** Maximum and 99.9th percentile of the thread's CPU time between two samples; 0 if the OS does not report it. */
  readonly computedMaxMs: number
  readonly computedP999Ms: number
}

const paused = createHistogram()
const computed = createHistogram()
const schedstat = openSchedstat()
const buffer = Buffer.alloc(64)
let last = sample()
let timer: NodeJS.Timeout | undefined

process.on('message', (question) => {
  // Sampling costs CPU time, so it starts with the first question about pauses.
  if (question === 'pauses') timer ??= setInterval(recordPause, sampleIntervalMs).unref()
  const pauses = {
    maxMs: paused.max / 1000,
    p999Ms: paused.percentile(99.9) / 1000,
    computedMaxMs: computed.max / 1000,
    computedP999Ms: computed.percentile(99.9) / 1000,
  }
  const heapBytes = question === 'memory' ? collectedBytes() : null
  paused.reset()
  computed.reset()
  // Do not count the requested collection as a pause.
  last = sample()
  process.send?.({ pauses, heapBytes, handles: process.getActiveResourcesInfo().length } satisfies ProbeReply)
})
process.channel?.unref()

function recordPause(): void {
  const now = sample()
  record(paused, now.wallMs - last.wallMs - sampleIntervalMs)
  record(computed, now.computedMs - last.computedMs)
  last = now
}

function sample() {
  return { wallMs: performance.now(), computedMs: computedMs() }
}

/** Records a duration in whole microseconds, rounded up to 1 because histograms cannot store 0. */
function record(histogram: typeof paused, ms: number): void {
  histogram.record(Math.max(1, Math.round(ms * 1000)))
}

/** CPU time of the main thread since its start. */
function computedMs(): number {
  if (schedstat === null) return 0
  const length = readSync(schedstat, buffer, 0, buffer.length, 0)
  return Number.parseInt(buffer.toString('latin1', 0, length)) / 1e6
}

/** Opens the main thread's scheduler statistics. Returns null on systems other than Linux. */
function openSchedstat(): number | null {
  try {
    const file = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r')
    process.once('exit', () => closeSync(file))
    return file
  } catch {
    return null
  }
}

function collectedBytes(): number {
  if (gc === undefined) throw new Error('run with --expose-gc')
  gc()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}
