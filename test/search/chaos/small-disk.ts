// An in-memory file system that is small enough to be filled quickly. Only a run in a sandbox is allowed to mount it.
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import type { Member } from './member.ts'

const megabytes = 64

export class SmallDisk implements Disposable {
  /** The member whose data is on it. */
  readonly member: Member
  readonly #directory: string

  /** Mounts the file system on the last member's data directory. */
  constructor(members: readonly Member[]) {
    const last = members.at(-1)
    if (last === undefined) throw new Error('a cluster has members')
    this.member = last
    const directory = last.node.directory
    this.#directory = directory
    mkdirSync(directory)
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', directory])
  }

  [Symbol.dispose](): void {
    execFileSync('umount', [this.#directory])
  }
}
