// The memory of a real process: how much of it the lock table may have, and how much is free. Three things can run out:
// the heap of V8, the limit of a container, and the machine.
import { freemem, totalmem } from 'node:os'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Memory } from './free-space.ts'

const mebibyte = 2 ** 20
/** The program, the end of the log, calls in progress and young garbage. */
const besideTableBytes = 128 * mebibyte
const tableBytesMin = 8 * mebibyte
/** Beyond this share of its limit V8 does little else than collect, and soon gives up. */
const usableHeapShare = 0.85
/** The young generation of Node.js 20 and 22, which the other constants allow for. Later versions have up to 192 MiB. */
const usualYoungBytes = 48 * mebibyte
const collectBelowBytes = 40 * mebibyte
const collectEveryMs = 30_000

/**
 * A third of what the heap has for it: a node that installs a snapshot has the table twice, and collecting needs room.
 * A heap may be allowed more than there is, and LevelDB and the buffers of sockets are outside of it.
 */
export function tableBytesFor({ heapBytes, machineBytes }: { heapBytes: number; machineBytes: number }): number {
  const share = (Math.min(heapBytes, machineBytes * 0.6) - besideTableBytes) / 3
  return Math.max(tableBytesMin, Math.floor(share / mebibyte) * mebibyte)
}

/** The most that the lock table can have in this process. */
export function tableBytesMax(): number {
  return tableBytesFor({ heapBytes: heapLimits().totalBytes, machineBytes: machineBytes() })
}

/**
 * The limit of V8's old generation. A process runs out of memory when that is full, but V8 reports only the limit of
 * the whole heap. By default the young generation is a small share of it, and is not subtracted here. With these flags
 * it can be most of it. `flags` are the options of Node.js in one text, in which a later one overrides an earlier one.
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

export function createMemory(tableBytes: number): Memory {
  const { oldBytes, totalBytes } = heapLimits()
  const usableBytes = Math.min(oldBytes, Math.floor(totalBytes * usableHeapShare))
  const freeHeapBytes = (): number => usableBytes - getHeapStatistics().used_heap_size
  let collectedAt = -Infinity
  return {
    tableBytes: () => tableBytes,
    freeBytes: (done) => {
      // It may be garbage, which a node that refuses work would not collect by itself.
      if (freeHeapBytes() < collectBelowBytes && performance.now() - collectedAt >= collectEveryMs) {
        collectGarbage()
        // Only a collection that has not helped is not repeated soon.
        if (freeHeapBytes() < 1.5 * collectBelowBytes) collectedAt = performance.now()
      }
      // Only Linux counts as free what caches would give back.
      const ofMachine = process.platform === 'linux' ? freemem() : Infinity
      const free = Math.min(freeHeapBytes(), machineBytes() - process.memoryUsage.rss(), ofMachine)
      setImmediate(done, null, Math.max(0, free))
    },
  }
}

/** `totalBytes` leaves out what the young generation has beyond its usual size, because no lasting data fits there. */
function heapLimits(): { readonly oldBytes: number; readonly totalBytes: number } {
  const heapBytes = getHeapStatistics().heap_size_limit
  const flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ')
  const oldBytes = oldGenerationBytes(flags, { heapBytes, machineBytes: machineBytes() })
  return { oldBytes, totalBytes: Math.min(heapBytes, oldBytes + usualYoungBytes) }
}

/** Without a container's limit Node.js says 0, or a huge number. */
function machineBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity)
}

function collectGarbage(): void {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
}
