// Mounts the guest's exports on its three clients. Only programs in the guest import this file.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'

export const clients = ['a', 'b', 'c'] as const
export type ClientName = (typeof clients)[number]

/** The paths of one file or directory on each machine. */
export type Paths = Readonly<Record<ClientName | 'server', string>>

export interface Mount {
  readonly name: string
  readonly options: string
  /** The disk `coarse` has timestamps of one second. */
  readonly disk: 'fine' | 'coarse'
}

export const version3: Mount = { name: 'NFS 3', options: 'vers=3', disk: 'fine' }
export const version41: Mount = { name: 'NFS 4.1', options: 'vers=4.1', disk: 'fine' }
export const coarseVersion3: Mount = {
  name: 'NFS 3 with coarse timestamps and nocto',
  options: 'vers=3,nocto',
  disk: 'coarse',
}

export const allMounts: readonly Mount[] = [
  version3,
  version41,
  { name: 'NFS 4.2', options: 'vers=4.2', disk: 'fine' },
  {
    name: 'NFS 4.1 with the options of Amazon EFS',
    options: 'vers=4.1,rsize=1048576,wsize=1048576,hard,timeo=600,retrans=2,noresvport',
    disk: 'fine',
  },
  coarseVersion3,
  { name: 'NFS 4.1 with coarse timestamps and nocto', options: 'vers=4.1,nocto', disk: 'coarse' },
]

/** The guard rejects these. */
export const softMounts: readonly Mount[] = [
  { name: 'NFS 3 with soft', options: 'vers=3,soft', disk: 'fine' },
  { name: 'NFS 4.1 with softerr', options: 'vers=4.1,softerr', disk: 'fine' },
]

export function networkOf(client: ClientName): string {
  return `10.0.${clients.indexOf(client) + 1}`
}

/** Returns a new directory on the export, and mounts the export at its first use. */
export function sharedDirectory(mount: Mount): Paths {
  const top = `/run/nfs/${[...allMounts, ...softMounts].indexOf(mount)}`
  if (!existsSync(top)) for (const client of clients) mountOn(client, mount, join(top, client))
  const server = mkdtempSync(`/mnt/${mount.disk}/test-`)
  const on = (client: ClientName): string => join(top, client, basename(server))
  return { a: on('a'), b: on('b'), c: on('c'), server }
}

export function sharedFile(mount: Mount): Paths {
  const { a, b, c, server } = sharedDirectory(mount)
  return { a: join(a, 'file'), b: join(b, 'file'), c: join(c, 'file'), server: join(server, 'file') }
}

/** Whether one client can miss a file that another has created. Otherwise the tests would prove nothing. */
export function hasSeparateCaches(mount: Mount): boolean {
  // A cached absence can expire at any moment, so one success in several tries is enough.
  return Array.from({ length: 5 }, () => sharedFile(mount)).some((file) => {
    existsSync(file.b)
    existsSync(file.b)
    writeFileSync(file.a, '')
    return !existsSync(file.b)
  })
}

function mountOn(client: ClientName, { options, disk }: Mount, directory: string): void {
  const network = networkOf(client)
  // `nolock` saves a lock daemon, and does not affect caching. The NFS 4 root is /mnt.
  const [path, extra] = options.includes('vers=3')
    ? [`/mnt/${disk}`, 'nolock,mountproto=tcp']
    : [`/${disk}`, `clientaddr=${network}.2`]
  const all = `${options},${extra},nosharecache,addr=${network}.1`
  mkdirSync(directory, { recursive: true })
  // NFS 4 tells clients apart by their host names.
  const script = `hostname ${client} && mount -t nfs -o ${all} ${network}.1:${path} ${directory}`
  execFileSync('nsenter', [`-n/run/netns/${client}`, 'unshare', '-u', 'sh', '-c', script])
}
