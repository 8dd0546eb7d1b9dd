// Tunes V8's garbage collector for a node's process.
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'

/**
 * How much the heap may grow before a full collection; by default V8 lets it grow fourfold. The defaults assume that
 * objects die young or live forever. A node holds millions of objects, and serves thousands of calls per second whose
 * objects live just long enough to be promoted. With 32 MiB, a busy node would save about 25 MiB, but use a tenth more
 * CPU time.
 */
const growthBytes = 96 * 2 ** 20
/**
 * V8 doubles both halves of the young generation, up to 64 MiB each, for as long as objects survive, as those of a growing
 * table do. The flag for that maximum works only on the command line, so the node turns the doubling off at this size.
 */
const semiSpaceBytesMax = 8 * 2 ** 20
/** Twice the size of a held lock, which leaves room for the garbage of loading it. */
const loadedRecordBytes = 1000

/** The heap may reach this size without a full collection, because a lock table is being loaded. */
let expectedHeapBytes = 0
let collections: PerformanceObserver | null = null

/**
 * Bounds the growth of both generations of the heap. Call before the heap fills, but after modules and threads have been
 * loaded: once a flag has changed, V8 rejects all cached code, and Node.js's own modules take three times as long to load.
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

/** V8 reads these flags during a collection, so every collection updates them for the next. */
function planNextCollection(): void {
  const usedBytes = getHeapStatistics().used_heap_size
  const percent = Math.ceil((100 * Math.max(growthBytes, expectedHeapBytes - usedBytes)) / usedBytes)
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  setFlagsFromString(`--semi-space-growth-factor=${mayDoubleSemiSpaces() ? 2 : 1}`)
}

/** V8 reports a little less than the capacity, and shrinks an idle node's semi-spaces to any size, so this rounds. */
function mayDoubleSemiSpaces(): boolean {
  const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')
  return young === undefined || 1.5 * (young.space_used_size + young.space_available_size) < semiSpaceBytesMax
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
