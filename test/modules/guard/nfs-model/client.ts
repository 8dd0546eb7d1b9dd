// A model of the Linux NFS client that gives nothing beyond the assumptions of src/guard/nfs-protocol.ts. Its cached
// names and listings never expire, as with `nocto` or coarse timestamps. A process on the server is a client without
// any of the faults below.
import { dirname, join } from 'node:path'
import type { FileStatus, NfsFileSystem, OpenFile } from '../../../../src/guard/file-system.ts'
import { textOf } from '../model-file-system.ts'
import type { Scheduler, Step } from './scheduler.ts'
import type { Inode, Server } from './server.ts'

export interface ClientFaults {
  readonly caches: boolean
  /** How likely another process has the target of a rename open, so that the client first moves it aside. */
  readonly openRate: number
  /** How likely the server executes a request, loses the reply, and later executes the request again. */
  readonly repeatRate: number
  /** How likely a rename times out, as on a `soft` mount. The server executes it later, or never. */
  readonly timeoutRate: number
}

export const noFaults: ClientFaults = { caches: false, openRate: 0, repeatRate: 0, timeoutRate: 0 }

export class Client {
  readonly #server: Server
  readonly #scheduler: Scheduler
  faults: ClientFaults
  /** Null records that a name does not exist. */
  readonly #names = new Map<string, Inode | null>()
  readonly #listings = new Map<string, readonly string[]>()
  /** Counts this client's changes, so that a listing that overlaps one is not cached. */
  #changes = 0

  constructor(server: Server, scheduler: Scheduler, faults: ClientFaults) {
    this.#server = server
    this.#scheduler = scheduler
    this.faults = faults
  }

  /** Returns the file system as one process of this client sees it. */
  mount(process: string): NfsFileSystem {
    const step = this.#scheduler.stepOf(process)
    const server = this.#server
    return {
      list: (directory) => this.#list(step, directory),
      touch: (path) => this.#change(step, `touch ${path}`, [path], () => server.create(path, '')),
      create: async (path, content, access) => {
        // An exclusive create carries a verifier, so the server recognizes its repetition.
        const create = (): boolean => server.create(path, textOf(content), access ?? undefined) || true
        await this.#change(step, `create ${path}`, [path], create)
      },
      remove: (path) => this.#remove(step, path),
      rename: (names) => this.#rename(process, names),
      link: async ({ from, to }) => {
        const inode = await step(`look up ${from}`, () => this.lookUp(from))
        return inode !== null && (await this.#change(step, `link ${from} to ${to}`, [to], () => server.link(inode, to)))
      },
      sync: () => Promise.resolve(),
      stat: (path) => step(`stat ${path}`, () => statusOf(this.lookUp(path))),
      open: (path) => step(`open ${path}`, () => this.#open(step, this.lookUp(path))),
      revalidate: (path) => step(`revalidate ${path}`, () => this.#revalidate(path)),
    }
  }

  lookUp(path: string): Inode | null {
    if (!this.faults.caches || !this.#names.has(path)) this.#names.set(path, this.#server.lookUp(path))
    return this.#names.get(path) ?? null
  }

  #revalidate(path: string): void {
    if (this.#names.get(path) !== null) this.#names.delete(path)
  }

  async #list(step: Step, directory: string): Promise<readonly string[]> {
    const cached = this.#listings.get(directory)
    if (this.faults.caches && cached !== undefined) return await step(`cached listing ${directory}`, () => cached)
    const changes = this.#changes
    const listing = await step(`begin listing ${directory}`, () => this.#server.beginListing(directory))
    return await step(`end listing ${directory}`, () => {
      const names = [...this.#server.endListing(listing, () => this.#scheduler.chance(0.3)).keys()]
      if (changes === this.#changes) this.#listings.set(directory, names)
      for (const name of names)
        if (this.#names.get(join(directory, name)) === null) this.#names.delete(join(directory, name))
      return names
    })
  }

  /** A removed file stays readable on the server's own disk, and sometimes from a client's cache. */
  #open(step: Step, inode: Inode | null): OpenFile | null {
    if (inode === null) return null
    const readFile = async (): Promise<Buffer> => {
      const exists = await step('read', () => this.#server.exists(inode))
      if (!exists && this.faults.caches && this.#scheduler.chance(0.5)) throw fileError('ESTALE')
      return Buffer.from(inode.content)
    }
    return { fd: -1, readFile, close: () => Promise.resolve() }
  }

  async #remove(step: Step, path: string): Promise<boolean> {
    if (this.faults.caches && this.#names.get(path) === null) return false
    return await this.#change(step, `remove ${path}`, [path], () => this.#server.remove(path))
  }

  async #rename(process: string, { from, to }: { readonly from: string; readonly to: string }): Promise<boolean> {
    const step = this.#scheduler.stepOf(process)
    const server = this.#server
    const hasTarget = await step(`look up ${to}`, () => (this.#names.get(to) ?? server.lookUp(to)) !== null)
    if (hasTarget && this.#scheduler.chance(this.faults.openRate)) {
      // The client removes the file that it has moved aside when the other process closes it.
      if (!(await this.#change(step, `move aside ${to}`, [to], () => server.remove(to)))) throw fileError('ETXTBSY')
    }
    const label = `rename ${from} to ${to}`
    if (!this.#scheduler.chance(this.faults.timeoutRate)) {
      return await this.#change(step, label, [from, to], () => server.rename(from, to))
    }
    void this.#scheduler.stepOf(`network of ${process}`)(label, () => server.rename(from, to))
    await step('time out', () => null)
    throw fileError('EIO')
  }

  /** Sends a request that changes these names. Only a reported success invalidates the cached listings. */
  async #change(step: Step, label: string, paths: readonly string[], execute: () => boolean): Promise<boolean> {
    if (this.#scheduler.chance(this.faults.repeatRate)) await step(`${label}, and lose the reply`, execute)
    return await step(label, () => {
      const hasSucceeded = execute()
      for (const path of paths) {
        this.#names.delete(path)
        if (!hasSucceeded) continue
        this.#names.set(path, this.#server.lookUp(path))
        this.#listings.delete(dirname(path))
        this.#changes++
      }
      return hasSucceeded
    })
  }
}

function statusOf(inode: Inode | null): FileStatus | null {
  if (inode === null) return null
  const { number, generation, permissions } = inode
  return { inode: BigInt(number), fingerprint: `${number}_${generation}`, isDirectory: false, permissions }
}

function fileError(code: string): Error {
  return Object.assign(new Error(code), { code })
}
