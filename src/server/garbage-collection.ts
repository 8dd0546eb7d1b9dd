// Tunes V8's garbage collector for a node's process.
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/**
 * How much a large heap may grow before a full collection; by default V8 lets it grow fourfold. The defaults assume
 * that objects die young or live forever. A node holds millions of objects, and serves thousands of calls per second
 * whose objects live just long enough to be promoted.
 */
const growthBytes = 96 * 2 ** 20
/**
 * The V8 of Node.js 20 schedules marking tasks on the main thread so that a full collection takes half a second. With a
 * larger heap than this it falls behind, and the tasks stall the event loop. Without them background threads do most of
 * the marking, which shortens the stall with a million locks by more than half.
 */
const largeHeapBytes = 192 * 2 ** 20
/** Twice the size of a held lock, which leaves room for the garbage of loading it. */
const loadedRecordBytes = 1000

/** The heap may reach this size without a full collection, because a lock table is being loaded. */
let expectedHeapBytes = 0
let collections: PerformanceObserver | null = null

/**
 * Makes V8 run a full collection whenever the heap has grown by `growthBytes`. Call before the heap fills, but after
 * modules and threads have been loaded: once a flag has changed, V8 rejects the code cache of Node.js's own modules,
 * and they take three times as long to load.
 */
export function limitHeapGrowth(): void {
  planNextCollection()
  collections ??= new PerformanceObserver(planNextCollection)
  collections.observe({ entryTypes: ['gc'] })
}

/**
 * Lets the heap grow by a whole lock table. A collection during the load finds little garbage, and a million records
 * would cause seven of them, at a quarter of the load's CPU time. V8 still collects before the heap is full.
 */
export function expectRecords(count: number): void {
  expectedHeapBytes = count === 0 ? 0 : getHeapStatistics().used_heap_size + count * loadedRecordBytes
  planNextCollection()
}

/** V8 reads these flags during a full collection. Those are unpredictable, so every collection updates them. */
function planNextCollection(): void {
  const usedBytes = getHeapStatistics().used_heap_size
  const percent = Math.ceil((100 * Math.max(growthBytes, expectedHeapBytes - usedBytes)) / usedBytes)
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  setFlagsFromString(usedBytes > largeHeapBytes ? '--no-incremental-marking-task' : '--incremental-marking-task')
}

/**
 * Turns off V8's allocation-site pretenuring. Code that allocated long-lived objects at startup (the table,
 * connections) would otherwise keep allocating in the old generation, even for per-call objects. Dead objects there
 * retain everything that they reference until the next full collection, which costs five times the live memory and a
 * quarter of the CPU time. The objects of a lock table that is being loaded do benefit from it, so call this
 * after the load.
 */
export function disablePretenuring(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}
