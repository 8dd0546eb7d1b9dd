// Identifies a process in the names of its temporary files, so that another process on the same machine can tell when
// they are abandoned. Fencing does not depend on this. Removing the files of a running process would end its turn and make
// its call fail, but could not corrupt the guarded file.
import { createHash, randomBytes } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'

let ownNamespace: string | undefined

/** Returns `NAMESPACE.PID`. Two processes have the same namespace only if they see the same process ids. */
export function processIdentity(): string {
  return `${namespace()}.${process.pid}`
}

/** Returns false for a process on another machine or in another container, whose state is unknown. */
export function hasExited(identity: string): boolean {
  const [itsNamespace, pid] = identity.split('.')
  if (itsNamespace !== namespace()) return false
  try {
    process.kill(Number(pid), 0)
    return false
  } catch (error) {
    return error instanceof Error && 'code' in error && error.code === 'ESRCH'
  }
}

function namespace(): string {
  ownNamespace ??= createHash('sha256').update(describeNamespace()).digest('hex').slice(0, 12)
  return ownNamespace
}

function describeNamespace(): string {
  try {
    if (process.platform !== 'linux') return hostname()
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8') + readlinkSync('/proc/self/ns/pid')
  } catch {
    // Without /proc, this process must assume that it shares its namespace with no other.
    return randomBytes(16).toString('hex')
  }
}
