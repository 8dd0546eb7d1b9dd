// An in-memory disk with fault injection, for `TestCluster`, the simulator and unit tests. It implements the storage
// ports, and tracks durable data separately from unsynced writes. A crash preserves a random prefix of the unsynced
// writes, each applied atomically as in LevelDB, and independently for the log and the state store.
//
// The caller controls time through `schedule` and randomness through `random`. Reads and writes use no promises.
// Payloads are copied on write, so a caller may reuse its buffer, as with a real disk.
import { assert, unreachable } from '../base/assert.ts'
import { asIndex, type Index } from '../base/ids.ts'
import type { Entry, HardState, LogStart } from '../raft/entry.ts'
import { damaged } from '../storage/damage.ts'
import type { BootstrapStore } from '../storage/bootstrap-store.ts'
import type { BootstrapRecord } from '../codec/bootstrap-record.ts'
import type { LogMeta, LogStore } from '../storage/log-store.ts'
import type { RecordRules, StateStore, StoredState } from '../storage/state-store.ts'
import { type Device, type DeviceTiming, MemoryDevice } from './memory-device.ts'
import { LogImage } from './memory-log-image.ts'
import { MemoryLogStore } from './memory-log.ts'
import { MemoryStateStore, StateImage } from './memory-state.ts'

export interface MemoryDiskOptions {
  /** Runs `run` once, `delayMs` from now, and never before `schedule` has returned. */
  readonly schedule: (delayMs: number, run: () => void) => void
  /** Returns a number from 0 (inclusive) to 1 (exclusive). */
  readonly random: () => number
  /** The latency of a synced write, drawn uniformly from this range. */
  readonly writeMs?: readonly [least: number, most: number]
  readonly readMs?: readonly [least: number, most: number]
  /** The first index of an empty log. */
  readonly firstIndex?: Index
  /** How the state store hashes records and identifies void (expired) ones. By default no record is void. */
  readonly rules?: RecordRules
}

/** The data that would survive a power failure now. It is a live view that changes with the disk. */
export interface DurableDisk {
  readonly meta: LogMeta | null
  readonly hardState: HardState
  /** The position just before the first entry. */
  readonly start: LogStart
  readonly firstIndex: Index
  /** `firstIndex - 1` if there is no entry. */
  readonly lastIndex: Index
  readonly bootstrap: BootstrapRecord | null
  readonly state: StoredState
  /** Whether the log records that a snapshot installation is in progress. */
  readonly isInstalling: boolean
  entryAt(index: Index): Entry | null
}

/** Selects the synced record in which to flip a bit. */
export type FlippedBit =
  | { readonly kind: 'hardState' | 'meta' | 'founding' | 'checkpoint' }
  | { readonly kind: 'entry'; readonly index: Index }
  /** The state record at this position in the current generation. */
  | { readonly kind: 'record'; readonly place: number }

/**
 * The operations that a stall blocks. The log and the state store are separate databases, so one can stall in
 * compaction while the other continues. Reads can also stall on their own.
 */
export type StallScope = 'all' | 'log' | 'state' | 'read'

const defaults = {
  writeMs: [0, 0],
  readMs: [0, 0],
  firstIndex: asIndex(1),
  rules: { hashRecord: () => 1, expiredKeyRanges: () => [] },
} as const

export class MemoryDisk {
  readonly #options: Required<MemoryDiskOptions>
  readonly #log: LogImage
  readonly #bootstrap: BootstrapImage = { record: null, isDamaged: false }
  #state = new StateImage()
  readonly #logDevice: MemoryDevice
  readonly #stateDevice: MemoryDevice
  /** The number of crashes so far. Callbacks scheduled before the latest crash are dropped. */
  #crashCount = 0
  #stalled: StallScope | null = null
  #held: (() => void)[] = []
  #nextFailure: Error | null = null
  #isFull = false
  #latencyFactor = 1
  readonly #durable: DurableDisk
  #openLog: MemoryLogStore | null = null
  #openState: MemoryStateStore | null = null

  constructor(options: MemoryDiskOptions) {
    this.#options = { ...defaults, ...options }
    this.#log = new LogImage(this.#options.firstIndex)
    this.#durable = this.#viewDurable()
    this.#logDevice = new MemoryDevice(this.#timingOf('log'))
    this.#stateDevice = new MemoryDevice(this.#timingOf('state'))
  }

  #timingOf(part: 'log' | 'state'): DeviceTiming {
    const { writeMs, readMs } = this.#options
    return {
      after: (what, run) => this.#afterDelay(what === 'read' ? readMs : writeMs, run, [part, what]),
      nextFailure: () => this.#takeFailure(),
    }
  }

  /** Throws DamagedError. */
  openLog(): LogStore {
    assert(this.#openLog === null || this.#openLog.isReleased, 'the log of this disk is open already')
    this.#openLog = new MemoryLogStore(this.#log, this.#logDevice)
    return this.#openLog
  }

  /** Throws DamagedStateError. */
  openState(): StateStore {
    assert(this.#openState === null || this.#openState.isReleased, 'the state of this disk is open already')
    this.#openState = new MemoryStateStore(this.#state, this.#stateDevice, this.#options.rules)
    return this.#openState
  }

  openBootstrap(): BootstrapStore {
    return new MemoryBootstrapStore(this.#bootstrap, this.#logDevice)
  }

  durable(): DurableDisk {
    return this.#durable
  }

  #viewDurable(): DurableDisk {
    const log = this.#log
    const bootstrap = this.#bootstrap
    const state = (): StoredState => this.#state.stored
    return {
      get meta() {
        return log.records.meta
      },
      get hardState() {
        return log.records.hardState
      },
      get start() {
        return log.records.start
      },
      get firstIndex() {
        return log.firstIndex
      },
      get lastIndex() {
        return log.lastIndex
      },
      get bootstrap() {
        return bootstrap.record
      },
      get state() {
        return state()
      },
      get isInstalling() {
        return log.records.installing !== null
      },
      entryAt: (index) => log.entryAt(index),
    }
  }

  /** Blocks the selected operations until `resume` is called. The stall persists across a crash. */
  stall(what: StallScope = 'all'): void {
    this.#stalled = what
  }

  resume(): void {
    this.#stalled = null
    for (const run of this.#held.splice(0)) this.#afterDelay([0, 0], run, [])
  }

  /** Multiplies the latency of all later operations by `factor`. 1 restores the normal speed. */
  slow(factor: number): void {
    this.#latencyFactor = factor
  }

  /** Fails the next write with `error`. Its data may still turn out to be durable after a crash. */
  failNextWrite(error: Error): void {
    this.#nextFailure = error
  }

  /** Simulates a full disk: every write fails until `free` is called. */
  fill(): void {
    this.#isFull = true
  }

  free(): void {
    this.#isFull = false
  }

  /** Flips a bit of a synced record, which is detected when the record is read. Returns false if there is no such record. */
  flipBit(bit: FlippedBit): boolean {
    switch (bit.kind) {
      case 'hardState':
      case 'meta':
        return this.#log.damage(bit.kind)
      case 'entry':
        return this.#log.damage(bit.index)
      case 'founding':
        this.#bootstrap.isDamaged = this.#bootstrap.record !== null
        return this.#bootstrap.isDamaged
      case 'checkpoint':
        this.#state.isCheckpointDamaged = this.#state.stored.checkpoint !== null
        return this.#state.isCheckpointDamaged
      case 'record':
        return this.#state.damageRecord(bit.place)
      default:
        return unreachable(bit)
    }
  }

  /** Silently discards the newest synced batches. Returns how many were discarded. */
  loseTail(what: 'log' | 'state', batches: number): number {
    const open = what === 'log' ? this.#openLog : this.#openState
    assert(open === null || open.isReleased, 'the log is closed when the disk loses its tail')
    return what === 'log' ? this.#log.loseTail(batches) : this.#state.loseTail(batches)
  }

  /** Deletes all checkpoints. */
  wipeState(): void {
    assert(this.#openState === null || this.#openState.isReleased, 'the state store is closed when it is wiped')
    this.#state = new StateImage()
  }

  /**
   * Simulates a process crash or power failure. For the log and the state store separately, a random prefix of the
   * unsynced writes becomes durable. Pending callbacks are dropped, and the stores can be opened again.
   */
  crash(): void {
    this.#crashCount++
    this.#openLog = null
    this.#openState = null
    this.#held = []
    this.#nextFailure = null
    this.#logDevice.crash(this.#options.random)
    this.#stateDevice.crash(this.#options.random)
  }

  #takeFailure(): Error | null {
    const failure = this.#nextFailure
    this.#nextFailure = null
    return this.#isFull ? new Error('ENOSPC: no space left on device') : failure
  }

  /** Runs `run` after a random delay in the range, or holds it back while one of `parts` is stalled. */
  #afterDelay([least, most]: readonly [number, number], run: () => void, parts: readonly string[]): void {
    const crashCount = this.#crashCount
    const delayMs = (least === most ? least : least + this.#options.random() * (most - least)) * this.#latencyFactor
    this.#options.schedule(delayMs, () => {
      if (crashCount !== this.#crashCount) return
      if (this.#stalled !== null && (this.#stalled === 'all' || parts.includes(this.#stalled))) this.#held.push(run)
      else run()
    })
  }
}

interface BootstrapImage {
  record: BootstrapRecord | null
  isDamaged: boolean
}

class MemoryBootstrapStore implements BootstrapStore {
  readonly #image: BootstrapImage
  readonly #device: Device
  #isWriting = false

  constructor(image: BootstrapImage, device: Device) {
    this.#image = image
    this.#device = device
  }

  read(): BootstrapRecord | null {
    if (this.#image.isDamaged) throw damaged('the bootstrap file of the memory disk', 'its checksum is wrong')
    return this.#image.record
  }

  write(record: BootstrapRecord, done: (error: Error | null) => void): void {
    assert(!this.#isWriting && this.read() === null, 'a cluster is bootstrapped only once')
    this.#isWriting = true
    this.#device.write(() => {
      this.#image.record = record
    }, done)
  }
}
