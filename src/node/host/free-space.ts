// Whether a node is short of disk space or of memory. A write that finds the disk full ends the process
// (disk-writer.ts), and so does a full heap. So calls that create a request or a session are refused before that, but
// never those that make room. The reserves are for what still goes on: releases, renewals and expiry in the log, a
// checkpoint, and LevelDB, which writes a new table before it deletes the old one.
//
// A follower cannot refuse what others have committed, so it goes on appending. What a leader does is in
// commands/capacities.ts.
import type { Shortage } from '../../base/enums.ts'
import type { Host } from './host.ts'
import { Reserve } from './reserve.ts'
import type { Volume } from './reserve.ts'

/** The memory of a process. */
export interface Memory extends Volume {
  /** How much of it the lock table may count. */
  tableBytes(): number
}

export interface FreeSpaceParts {
  readonly host: Host
  /** The file system with the data. */
  readonly volume: Volume
  /** Absent for a node that does not have its process to itself. */
  readonly memory?: Memory
}

const memoryLowBytes = 32 * 2 ** 20

export class FreeSpace {
  readonly disk: Reserve
  readonly memory: Reserve | null
  readonly tableBytes: () => number | null

  constructor({ host, volume, memory }: FreeSpaceParts, diskLowBytes: number) {
    this.disk = new Reserve({ host, name: 'disk space', volume, lowBytes: diskLowBytes })
    this.memory =
      memory === undefined ? null : new Reserve({ host, name: 'memory', volume: memory, lowBytes: memoryLowBytes })
    this.tableBytes = () => memory?.tableBytes() ?? null
  }

  get shortage(): Shortage | null {
    if (this.disk.isLow) return 'disk'
    return this.memory?.isLow === true ? 'memory' : null
  }

  start(): void {
    this.disk.start()
    this.memory?.start()
  }

  stop(): void {
    this.disk.stop()
    this.memory?.stop()
  }
}
