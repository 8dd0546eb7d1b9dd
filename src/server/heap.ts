// How the process of a node collects its garbage. V8's defaults suit programs whose objects either die young or live as
// long as the program. Ours keeps a table of up to millions of objects, and answers thousands of calls a second whose
// objects live just long enough to be mistaken for part of it.
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** How much a large heap may grow before a full collection. V8 by default would let it grow to four times its size. */
const growthBytes = 96 * 2 ** 20

/** Must be called when the process starts. */
export function limitHeapGrowth(): void {
  planNextCollection()
  new PerformanceObserver(planNextCollection).observe({ entryTypes: ['gc'] })
}

/** V8 reads the flag at the end of a full collection, which we cannot foresee, so every collection updates it. */
function planNextCollection(): void {
  const percent = Math.ceil((100 * growthBytes) / getHeapStatistics().used_heap_size)
  setFlagsFromString(`--heap-growing-percent=${percent}`)
}

/**
 * V8 remembers which lines of code made long-lived objects while the node started (the table, connections), and would
 * from then on allocate their objects directly among the old ones, even where the same lines make an object for a
 * single call. Dead objects there keep alive whatever they point to until the next full collection. That costs five
 * times the live memory and a quarter of the processor time. Must be called when the table, whose objects do live long,
 * has been loaded.
 */
export function disablePretenuring(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}
