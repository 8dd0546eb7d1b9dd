// Monitors whether a node is low on disk space or memory. A full disk (core/disk-writer.ts) or a full heap stops the
// process, so below a threshold the node rejects calls that create a request or a session, but never those that free
// space. The reserve is for the work that continues: logging releases, renewals and expiry, checkpoints, and LevelDB
// compaction, which writes a new table before it deletes the old one.
//
// A follower cannot reject committed entries, so it keeps appending. For the leader, see commands/capacity-reporter.ts.
import type { Shortage } from '../../base/enums.ts'
import type { Host } from './host.ts'
import { SpaceMonitor } from './reserve.ts'
import type { Volume } from './reserve.ts'

export interface ProcessMemory extends Volume {
  /** The memory budget of the lock table, in bytes. */
  tableBytes(): number
}

export interface FreeSpaceDeps {
  readonly host: Host
  /** The file system that holds the data directory. */
  readonly volume: Volume
  /** Omitted if the node shares its process with others, as in the simulator. */
  readonly memory?: ProcessMemory
}

const memoryLowBytes = 32 * 2 ** 20

export class FreeSpace {
  readonly disk: SpaceMonitor
  readonly memory: SpaceMonitor | null
  readonly tableBytes: () => number | null

  constructor({ host, volume, memory }: FreeSpaceDeps, diskLowBytes: number) {
    this.disk = new SpaceMonitor({ host, name: 'disk space', volume, lowBytes: diskLowBytes })
    this.memory =
      memory === undefined ? null : new SpaceMonitor({ host, name: 'memory', volume: memory, lowBytes: memoryLowBytes })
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
