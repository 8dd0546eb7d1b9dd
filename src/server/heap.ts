// Adapts the server process to its environment: tunes V8's garbage collector, derives the connection limit from the
// file descriptor limit, and notifies systemd of readiness.
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/**
 * How much a large heap may grow before a full collection; by default V8 lets it grow fourfold. The defaults assume
 * that objects die young or live forever. A node holds millions of objects, and serves thousands of calls per second
 * whose objects live just long enough to be promoted.
 */
const growthBytes = 96 * 2 ** 20

/** Makes V8 run a full collection whenever the heap has grown by `growthBytes`. Call at startup. */
export function limitHeapGrowth(): void {
  planNextCollection()
  new PerformanceObserver(planNextCollection).observe({ entryTypes: ['gc'] })
}

/** V8 reads this flag after a full collection. Those are unpredictable, so every collection updates it. */
function planNextCollection(): void {
  const percent = Math.ceil((100 * growthBytes) / getHeapStatistics().used_heap_size)
  setFlagsFromString(`--heap-growing-percent=${percent}`)
}

/**
 * Turns off V8's allocation-site pretenuring. Code that allocated long-lived objects at startup (the table,
 * connections) would otherwise keep allocating in the old generation, even for per-call objects. Dead objects there
 * retain everything that they reference until the next full collection, which costs five times the live memory and a
 * quarter of the CPU time. Call after the lock table, whose objects are long-lived, has been loaded.
 */
export function disablePretenuring(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}
