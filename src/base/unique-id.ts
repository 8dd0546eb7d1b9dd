// Generates ids that stay unique even if this process is cloned. When a VM is resumed twice from one memory snapshot,
// both copies have the same random generator state, and `randomUUID` returns the same ids in both. The kernel reseeds
// its generator if the hypervisor signals the clone (vmgenid), so the ids are read from /dev/urandom.
//
// A read serves only the ids of one tick of the event loop, and the rest is discarded. A snapshot can only contain unused
// bytes if it also contains the unsent request that caused the read, which both copies would send in any case.
import { randomUUID } from 'node:crypto'
import { openSync, readSync } from 'node:fs'
import { nextTick } from './real-timers.ts'

/** Kept open, because opening /dev/urandom costs ten times as much as reading it. Null if it is unavailable. */
let urandomFd: number | null | undefined
const idBytes = 16
const bytes = Buffer.alloc(32 * idBytes)
let unusedBytes = 0
/** Most ticks need a single id, and filling the whole buffer takes three times as long. */
let bytesToRead = idBytes

/** Returns 32 hex digits, or a 36-character UUID if /dev/urandom is unavailable. */
export function uniqueId(): string {
  if (urandomFd === undefined) urandomFd = open()
  if (unusedBytes < idBytes && urandomFd !== null) {
    unusedBytes = readSync(urandomFd, bytes, 0, bytesToRead, null)
    bytesToRead = bytes.length
    nextTick(endTick)
  }
  if (unusedBytes < idBytes) return randomUUID()
  unusedBytes -= idBytes
  return bytes.toString('hex', unusedBytes, unusedBytes + idBytes)
}

function endTick(): void {
  unusedBytes = 0
  bytesToRead = idBytes
}

/** Returns null if the system has no /dev/urandom or the Node.js permission model denies access. */
function open(): number | null {
  try {
    return openSync('/dev/urandom', 'r')
  } catch {
    return null
  }
}
