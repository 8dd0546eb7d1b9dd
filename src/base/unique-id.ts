// Generates ids that stay unique even if this process is cloned. When a VM is resumed twice from one memory snapshot,
// both copies have the same random generator state, and `randomUUID` returns the same ids in both. The kernel reseeds
// its generator if the hypervisor signals the clone (vmgenid), so the ids are read from /dev/urandom.
import { randomUUID } from 'node:crypto'
import { openSync, readSync } from 'node:fs'

/** Kept open, because opening /dev/urandom costs ten times as much as reading it. Null if it is unavailable. */
let urandomFd: number | null | undefined
const bytes = Buffer.alloc(16)

/** Returns 32 hex digits, or a 36-character UUID if /dev/urandom is unavailable. */
export function uniqueId(): string {
  if (urandomFd === undefined) urandomFd = open()
  return urandomFd !== null && readSync(urandomFd, bytes, 0, bytes.length, null) === bytes.length
    ? bytes.toString('hex')
    : randomUUID()
}

/** Returns null if the system has no /dev/urandom or the Node.js permission model denies access. */
function open(): number | null {
  try {
    return openSync('/dev/urandom', 'r')
  } catch {
    return null
  }
}
