// Recognizes NFS, and the file systems and mounts on which the file guard can lose data. Only Linux reports the type of a
// file system in a form that Node.js passes on.
import { readFile, stat, statfs } from 'node:fs/promises'
import { nullOn } from './file-system.ts'

export interface Mount {
  readonly isNfs: boolean
  /** How the guard can lose data there and what to do about it, or null if no hazard is known. */
  readonly hazard: string | null
}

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

export async function inspectMount(directory: string): Promise<Mount> {
  const type = await fileSystemTypeOf(directory)
  if (type === nfsType) {
    const option = (await mountOptionsOf(directory)).find((each) => each === 'soft' || each === 'softerr')
    if (option === undefined) return { isNfs: true, hazard: null }
    const hazard = `an NFS mount with the option ${option}, where a timeout can truncate the file. Mount it with the option hard`
    return { isNfs: true, hazard }
  }
  const name = type === null ? undefined : unsafeTypes.get(type)
  if (name === undefined) return { isNfs: false, hazard: null }
  const hazard = `${name}, where the file guard can lose writes if several machines share the file. Use a local disk or NFS`
  return { isNfs: false, hazard }
}

async function fileSystemTypeOf(directory: string): Promise<number | null> {
  if (process.platform !== 'linux') return null
  // Some sandboxes lack this system call.
  const found = await statfs(directory, { bigint: true }).catch(nullOn('ENOSYS'))
  // A 32-bit kernel reports the high numbers as negative.
  return found === null ? null : Number(BigInt.asUintN(32, BigInt(found.type)))
}

/** Finds the file system by its device number, which bind mounts and mounts that hide each other do not confuse. */
async function mountOptionsOf(directory: string): Promise<string[]> {
  const { dev } = await stat(directory, { bigint: true })
  // This is the encoding of makedev(3), for Linux's 12 bits of major and 20 bits of minor number.
  const major = (dev >> 8n) & 0xfffn
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)
  const table = (await readFile('/proc/self/mountinfo', 'utf8').catch(nullOn('ENOENT', 'EACCES'))) ?? ''
  // The third field of a line is the device, and the last has the options of the file system.
  const mounts = table.split('\n').map((line) => line.split(' '))
  const fields = mounts.find((mount) => mount[2] === `${major}:${minor}`)
  return fields?.at(-1)?.split(',') ?? []
}
