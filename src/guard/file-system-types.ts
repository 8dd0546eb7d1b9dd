// Recognizes NFS, and warns about the file systems on which the file guard is known to be unsafe. Only Linux reports
// the type of a file system in a form that Node.js passes on.
import { statfs } from 'node:fs/promises'
import { nullOn } from './file-system.ts'

/** The numbers are those of statfs(2). */
const nfsType = 0x6969
const unsafeTypes: ReadonlyMap<number, string> = new Map([
  [0x517b, 'SMB'],
  [0xff534d42, 'SMB'],
  [0xfe534d42, 'SMB'],
  [0x01021997, '9P'],
  [0x5346414f, 'AFS'],
  [0x6b414653, 'AFS'],
  [0x73757245, 'Coda'],
  [0x786f4256, 'VirtualBox shared folders'],
  [0x65735546, 'FUSE'],
])

const reported = new Set<string>()

/** Returns whether the directory is on NFS. Warns once in each process for each unsafe type of file system. */
export async function checkFileSystem(directory: string, warn: (message: string) => void): Promise<boolean> {
  if (process.platform !== 'linux') return false
  // Some sandboxes lack this system call.
  const found = await statfs(directory, { bigint: true }).catch(nullOn('ENOSYS'))
  if (found === null) return false
  // A 32-bit kernel reports the high numbers as negative.
  const type = Number(BigInt.asUintN(32, BigInt(found.type)))
  const unsafe = unsafeTypes.get(type)
  if (unsafe !== undefined && !reported.has(unsafe)) {
    reported.add(unsafe)
    warn(
      `${directory} is on ${unsafe}, where the file guard can lose writes if several machines share the file. ` +
        'Use a local disk or NFS',
    )
  }
  return type === nfsType
}
