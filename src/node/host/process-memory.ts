// Divides the memory of the process between the lock table and the client connections, and measures how much is free. It
// considers three limits: the V8 heap, the container and the machine.
import { freemem, totalmem } from 'node:os'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { ProcessMemory } from './free-space.ts'

const mebibyte = 2 ** 20
/** Heap needed apart from the lock table: code, the log tail, in-flight calls and short-lived garbage. */
const overheadBytes = 128 * mebibyte
const tableBytesMin = 8 * mebibyte
/** Above this fraction of its heap limit, V8 spends most of its time collecting garbage and soon aborts. */
const usableHeapShare = 0.85
/** The size of the young generation that the constants here assume. By default, V8 lets it grow to 192 MiB. */
const usualYoungBytes = 48 * mebibyte
const collectBelowBytes = 40 * mebibyte
const collectEveryMs = 30_000

/**
 * The lock table's budget is a third of the available heap: a snapshot install holds two copies of the table, and
 * garbage collection needs headroom. The heap is capped at 60% of the machine's memory, because its limit may exceed
 * that memory, and LevelDB and socket buffers live outside it.
 */
export function tableBytesFor({ heapBytes, machineBytes }: { heapBytes: number; machineBytes: number }): number {
  const share = (Math.min(heapBytes, machineBytes * 0.6) - overheadBytes) / 3
  return Math.max(tableBytesMin, Math.floor(share / mebibyte) * mebibyte)
}

/** The largest lock table budget that this process can support. */
export function tableBytesMax(): number {
  return tableBytesFor({ heapBytes: heapLimits().totalBytes, machineBytes: machineBytes() })
}

/** The most that long-lived objects can take before this process runs out of memory. */
export function heapBytesMax(): number {
  return Math.min(heapLimits().oldBytes, machineBytes())
}

/** The size of all reachable objects. Blocks for a full garbage collection. */
export function liveHeapBytes(): number {
  collectGarbage()
  return getHeapStatistics().used_heap_size
}

/** About what an idle connection of the most expensive transport takes. OpenSSL's buffers are outside the heap. */
const connectionBytes = { heap: 8 * 1024, plain: 16 * 1024, encrypted: 48 * 1024 }
/** The resident size of a busy node with the smallest lock table on Node.js 26, and the margin at which memory is low. */
const processBytes = 224 * mebibyte
const connectionsBytesMin = 16 * mebibyte

/**
 * Connections get a third of the machine's memory and a quarter of the heap, which the lock table leaves free. In a small
 * container, the process itself needs more than the other two thirds, so connections get only the remainder.
 */
export function connectionsFor(sizes: { heapBytes: number; machineBytes: number }, usesTls: boolean): number {
  const spareBytes = Math.max(connectionsBytesMin, sizes.machineBytes - processBytes)
  const budgetBytes = Math.min(sizes.machineBytes / 3, spareBytes)
  const byMachine = budgetBytes / (usesTls ? connectionBytes.encrypted : connectionBytes.plain)
  return Math.floor(Math.min(byMachine, sizes.heapBytes / 4 / connectionBytes.heap))
}

/** The most client connections that this process has memory for. */
export function connectionsMaxByMemory({ usesTls }: { usesTls: boolean }): number {
  return connectionsFor({ heapBytes: heapLimits().totalBytes, machineBytes: machineBytes() }, usesTls)
}

/**
 * The size limit of V8's old generation. The process runs out of memory when that is full, but V8 reports only the
 * limit of the whole heap. By default the young generation is small and is ignored here, but these flags can make it
 * most of the heap. `flags` holds all Node.js options in one string; later ones override earlier ones.
 */
export function oldGenerationBytes(flags: string, sizes: { heapBytes: number; machineBytes: number }): number {
  const valueOf = (name: string): number => {
    const matches = flags.replaceAll('_', '-').matchAll(new RegExp(`--${name}[= ]"?([\\d.]+)`, 'g'))
    return Number([...matches].at(-1)?.[1] ?? 0)
  }
  return (
    Math.floor((valueOf('max-old-space-size-percentage') / 100) * sizes.machineBytes) ||
    valueOf('max-old-space-size') * mebibyte ||
    // The young generation is three times as large as a semi-space.
    sizes.heapBytes - 3 * valueOf('max-semi-space-size') * mebibyte
  )
}

export function createMemory(tableBytes: number): ProcessMemory {
  const { oldBytes, totalBytes } = heapLimits()
  const usableBytes = Math.min(oldBytes, Math.floor(totalBytes * usableHeapShare))
  const freeHeapBytes = (): number => usableBytes - getHeapStatistics().used_heap_size
  let collectedAt = -Infinity
  return {
    tableBytes: () => tableBytes,
    freeBytes: (done) => {
      // The heap may be full of garbage, and a node that rejects work allocates too little to trigger a collection.
      if (freeHeapBytes() < collectBelowBytes && performance.now() - collectedAt >= collectEveryMs) {
        collectGarbage()
        // Rate-limit forced collections only if this one freed too little.
        if (freeHeapBytes() < 1.5 * collectBelowBytes) collectedAt = performance.now()
      }
      // Only on Linux does freemem() count reclaimable caches as free.
      const ofMachine = process.platform === 'linux' ? freemem() : Infinity
      const free = Math.min(freeHeapBytes(), machineBytes() - process.memoryUsage.rss(), ofMachine)
      setImmediate(done, null, Math.max(0, free))
    },
  }
}

/** `totalBytes` excludes young generation space beyond the usual size, because long-lived data cannot use it. */
function heapLimits(): { readonly oldBytes: number; readonly totalBytes: number } {
  const heapBytes = getHeapStatistics().heap_size_limit
  const flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ')
  const oldBytes = oldGenerationBytes(flags, { heapBytes, machineBytes: machineBytes() })
  return { oldBytes, totalBytes: Math.min(heapBytes, oldBytes + usualYoungBytes) }
}

/** The memory of the machine or container. Without a limit, constrainedMemory() returns 0 or a huge number. */
function machineBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity)
}

function collectGarbage(): void {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
}
