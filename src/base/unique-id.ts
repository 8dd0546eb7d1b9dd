// Ids that a clone of this process does not repeat. A machine may be resumed twice from one snapshot with its memory.
// Both copies then have the same generator of random numbers, and `randomUUID` gives the same ids in both. The kernel's
// generator is reseeded if the hypervisor announces the copy (vmgenid), so the ids come from there.
import { randomUUID } from 'node:crypto'
import { openSync, readSync } from 'node:fs'

/** Stays open, because opening it costs ten times as much as reading. Null where there is none. */
let kernel: number | null | undefined
const bytes = Buffer.alloc(16)

/** 32 or 36 characters of 0-9 a-f and -. */
export function uniqueId(): string {
  if (kernel === undefined) kernel = open()
  return kernel !== null && readSync(kernel, bytes, 0, bytes.length, null) === bytes.length
    ? bytes.toString('hex')
    : randomUUID()
}

/** Some systems have no such file, and Node.js's permission model may refuse it. */
function open(): number | null {
  try {
    return openSync('/dev/urandom', 'r')
  } catch {
    return null
  }
}
