// The disk of the model's NFS server: names, inodes with hard links, and listings that can miss concurrent changes. Like
// ext4, it reuses the lowest free inode number.
import { basename, dirname } from 'node:path'
import type { FilePermissions } from '../../../../src/guard/file-system.ts'

export interface Inode {
  readonly number: number
  /** Unique for each written content. It stands in for the modification time, so a restored copy keeps it. */
  generation: number
  content: string
  readonly permissions: FilePermissions
}

export interface Listing {
  readonly directory: string
  /** The entries that have changed since the listing began, with the file that each last referred to. */
  readonly changed: Map<string, Inode>
}

export const defaultPermissions: FilePermissions = { uid: 0, gid: 0, mode: 0o644 }

export class Server {
  readonly #names = new Map<string, Inode>()
  readonly #listings = new Set<Listing>()
  #generations = 0

  lookUp(path: string): Inode | null {
    return this.#names.get(path) ?? null
  }

  exists(inode: Inode): boolean {
    return [...this.#names.values()].includes(inode)
  }

  entries(directory: string): Map<string, Inode> {
    const inside = [...this.#names].filter(([path]) => dirname(path) === directory)
    return new Map(inside.map(([path, inode]) => [basename(path), inode]))
  }

  /** Creates a file, or replaces it with a new one. */
  put(path: string, content: string, permissions = defaultPermissions): void {
    this.putCopy(path, { generation: ++this.#generations, content, permissions })
  }

  putCopy(path: string, { generation, content, permissions }: Omit<Inode, 'number'>): void {
    const used = new Set([...this.#names.values()].map(({ number }) => number))
    let number = 1
    while (used.has(number)) number++
    this.#set(path, { number, generation, content, permissions })
  }

  /** Writes into an existing file, or creates it. */
  overwrite(path: string, content: string): void {
    const inode = this.lookUp(path)
    if (inode === null) this.put(path, content)
    else Object.assign(inode, { generation: ++this.#generations, content })
  }

  create(path: string, content: string, permissions = defaultPermissions): boolean {
    if (this.#names.has(path)) return false
    this.put(path, content, permissions)
    return true
  }

  link(inode: Inode, path: string): boolean {
    if (this.#names.has(path) || !this.exists(inode)) return false
    this.#set(path, inode)
    return true
  }

  remove(path: string): boolean {
    const inode = this.lookUp(path)
    if (inode !== null) this.#record(path, inode)
    return this.#names.delete(path)
  }

  rename(from: string, to: string): boolean {
    const inode = this.lookUp(from)
    if (inode === null) return false
    if (inode === this.lookUp(to)) return true
    this.remove(from)
    this.#set(to, inode)
    return true
  }

  beginListing(directory: string): Listing {
    const listing = { directory, changed: new Map<string, Inode>() }
    this.#listings.add(listing)
    return listing
  }

  /** `isListed` decides for each entry that was created or removed meanwhile. */
  endListing(listing: Listing, isListed: () => boolean): Map<string, Inode> {
    this.#listings.delete(listing)
    const entries = this.entries(listing.directory)
    for (const [name, inode] of listing.changed) {
      if (isListed()) entries.set(name, inode)
      else entries.delete(name)
    }
    return entries
  }

  #set(path: string, inode: Inode): void {
    // Replacing a file neither creates nor removes its name.
    if (!this.#names.has(path)) this.#record(path, inode)
    this.#names.set(path, inode)
  }

  #record(path: string, inode: Inode): void {
    for (const { directory, changed } of this.#listings) {
      if (directory === dirname(path)) changed.set(basename(path), inode)
    }
  }
}
