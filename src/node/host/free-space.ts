// Monitors whether a node is low on disk space or memory. A full disk (core/disk-writer.ts) or a full heap stops the
// process, so below a threshold the node rejects calls that create a request or a session, but never those that free
// space. The reserve is for the work that continues: logging releases, renewals and expiry, checkpoints, and LevelDB
// compaction, which writes a new table before it deletes the old one.
//
// A follower cannot reject committed entries, so it keeps appending. For the leader, see commands/capacity-reporter.ts.
import type { Host, Timer } from './host.ts'
import type { Shortage } from '../../base/enums.ts'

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

/** A resource that can fill up: the file system that holds the data directory, or memory. */
export interface Volume {
  /** Calls `done` once, asynchronously, with the number of bytes still available to this process, and the size if known. */
  freeBytes(done: (error: Error | null, bytes: number, sizeBytes?: number) => void): void
}

const pollMs = 1000
/** The low state ends only this far above the threshold, so that temporary LevelDB tables cause no flapping. */
const hysteresisShare = 1 / 4

export interface SpaceMonitorDeps {
  readonly host: Host
  /** The name of the resource in log messages. */
  readonly name: 'disk space' | 'memory'
  readonly volume: Volume
  /** The resource is low when fewer bytes are free. 0 disables the check. */
  readonly lowBytes: number
}

/** Polls the free space of a disk or of memory, and reports when it falls below a threshold. */
export class SpaceMonitor {
  readonly #name: string
  readonly #host: Host
  readonly #volume: Volume
  readonly lowBytes: number
  #timer: Timer | null = null
  #isStopped = false
  #isUnreadable = false
  /** The result of the last poll, or null if none has succeeded yet. */
  freeBytes: number | null = null
  sizeBytes: number | null = null
  isLow = false

  constructor(deps: SpaceMonitorDeps) {
    this.#name = deps.name
    this.#host = deps.host
    this.#volume = deps.volume
    this.lowBytes = deps.lowBytes
  }

  /** Polls now, and then once a second. */
  start(): void {
    this.#volume.freeBytes((error, bytes, sizeBytes) => {
      if (this.#isStopped) return
      if (sizeBytes !== undefined) this.sizeBytes = sizeBytes
      if (error === null) this.#observe(bytes)
      else this.#onPollError(error)
      this.#timer = this.#host.setTimer(pollMs, () => this.start())
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #observe(freeBytes: number): void {
    this.freeBytes = freeBytes
    this.#isUnreadable = false
    const { lowBytes } = this
    const isLow = freeBytes < (this.isLow ? lowBytes * (1 + hysteresisShare) : lowBytes)
    if (isLow === this.isLow) return
    this.isLow = isLow
    const details = { freeBytes, lowBytes }
    if (isLow)
      this.#host.report({
        level: 'warn',
        message: `${this.#name} is low: acquires and new sessions are rejected`,
        details,
      })
    else
      this.#host.report({
        level: 'info',
        message: `there is enough ${this.#name} again: acquires and new sessions are accepted`,
        details,
      })
  }

  /** Logs a failed poll once and keeps the last known state. An error neither starts nor ends rejections. */
  #onPollError(error: Error): void {
    if (!this.#isUnreadable)
      this.#host.report({ level: 'warn', message: `cannot read the free ${this.#name}: ${error.message}` })
    this.#isUnreadable = true
  }
}
