// A disk in memory for the testing kit, the simulator and unit tests. It implements the storage ports, and the faults
// of disks. Durable data and data that was only written are kept apart. A crash keeps any prefix of the latter, each
// write whole or not at all, as LevelDB does, and independently for the log and the state.
//
// The owner drives everything: time passes when it runs what was passed to `schedule`, and randomness comes from
// `random`. Writes and reads use no promises. Payloads are copied when they are written, so a caller may reuse its
// buffer, as with a real disk.
import { assert, unreachable } from '../base/assert.ts'
import { asIndex, type Index } from '../base/ids.ts'
import type { Entry, HardState, LogStart } from '../raft/entry.ts'
import { damaged } from '../storage/damage.ts'
import type { FoundingRecord, FoundingStore } from '../storage/founding-store.ts'
import type { LogMeta, LogStore } from '../storage/log-store.ts'
import type { RecordRules, StateStore, StoredState } from '../storage/state-store.ts'
import { type Device, type DeviceTiming, MemoryDevice } from './memory-device.ts'
import { LogImage } from './memory-log-image.ts'
import { MemoryLogStore } from './memory-log.ts'
import { MemoryStateStore, StateImage } from './memory-state.ts'

export interface MemoryDiskOptions {
  /** Runs `run` once, `delayMs` from now, and never before `schedule` has returned. */
  readonly schedule: (delayMs: number, run: () => void) => void
  /** From 0 (included) to 1 (excluded). */
  readonly random: () => number
  /** How long a synced write takes, drawn evenly from this range. */
  readonly writeMs?: readonly [least: number, most: number]
  readonly readMs?: readonly [least: number, most: number]
  /** The first index of an empty log. */
  readonly firstIndex?: Index
  /** How the state store hashes records and finds void ones. By default none is void. */
  readonly rules?: RecordRules
}

/** What a power cut at this moment would leave. This is a live view that changes with the disk. */
export interface DurableDisk {
  readonly meta: LogMeta | null
  readonly hardState: HardState
  /** The position just before the first entry. */
  readonly start: LogStart
  readonly firstIndex: Index
  /** `firstIndex - 1` if there is no entry. */
  readonly lastIndex: Index
  readonly founding: FoundingRecord | null
  readonly state: StoredState
  /** Whether the log has the mark of a snapshot that is being installed. */
  readonly isInstalling: boolean
  entryAt(index: Index): Entry | null
}

/** A synced record in which a bit flips. */
export type FlippedBit =
  | { readonly kind: 'hardState' | 'meta' | 'founding' | 'checkpoint' }
  | { readonly kind: 'entry'; readonly index: Index }
  /** The record at this position among those of the current generation. */
  | { readonly kind: 'record'; readonly place: number }

/**
 * What a stall affects. Log and state are separate databases, so one may wait for its compaction while the other goes
 * on. Reads may also stall alone.
 */
export type Stalled = 'all' | 'log' | 'state' | 'read'

const defaults = {
  writeMs: [0, 0],
  readMs: [0, 0],
  firstIndex: asIndex(1),
  rules: { hashRecord: () => 1, voidKeys: () => [] },
} as const

export class MemoryDisk {
  readonly #options: Required<MemoryDiskOptions>
  readonly #log: LogImage
  readonly #founding: FoundingImage = { record: null, isDamaged: false }
  #state = new StateImage()
  readonly #logDevice: MemoryDevice
  readonly #stateDevice: MemoryDevice
  /** Counts crashes. Whatever was scheduled before a crash never happens. */
  #life = 0
  #stalled: Stalled | null = null
  #held: (() => void)[] = []
  #nextFailure: Error | null = null
  #isFull = false
  #slowness = 1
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

  openFounding(): FoundingStore {
    return new MemoryFoundingStore(this.#founding, this.#logDevice)
  }

  durable(): DurableDisk {
    return this.#durable
  }

  #viewDurable(): DurableDisk {
    const log = this.#log
    const founding = this.#founding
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
      get founding() {
        return founding.record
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

  /** From now on no such operation completes until `resume`, even if the process crashes meanwhile. */
  stall(what: Stalled = 'all'): void {
    this.#stalled = what
  }

  resume(): void {
    this.#stalled = null
    for (const run of this.#held.splice(0)) this.#afterDelay([0, 0], run, [])
  }

  /** From now on every operation takes `factor` times as long. 1 is the normal speed. */
  slow(factor: number): void {
    this.#slowness = factor
  }

  /** The next write to complete fails with `error`. Whether its data reached the disk only shows after a crash. */
  failNextWrite(error: Error): void {
    this.#nextFailure = error
  }

  /** From now on every write fails until `free` is called. */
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
        this.#founding.isDamaged = this.#founding.record !== null
        return this.#founding.isDamaged
      case 'checkpoint':
        this.#state.isCheckpointDamaged = this.#state.stored.checkpoint !== null
        return this.#state.isCheckpointDamaged
      case 'record':
        return this.#state.damageRecord(bit.place)
      default:
        return unreachable(bit)
    }
  }

  /** Silently loses the newest synced batches. Returns how many there were to lose. */
  loseTail(what: 'log' | 'state', batches: number): number {
    const open = what === 'log' ? this.#openLog : this.#openState
    assert(open === null || open.isReleased, 'a disk loses its tail while nobody has it open')
    return what === 'log' ? this.#log.loseTail(batches) : this.#state.loseTail(batches)
  }

  /** Deletes all checkpoints. */
  wipeState(): void {
    assert(this.#openState === null || this.#openState.isReleased, 'a state is wiped while nobody has it open')
    this.#state = new StateImage()
  }

  /**
   * Ends the process, or cuts the power. A random prefix of the unconfirmed writes to the log reaches the disk, and
   * another of those to the state. Callbacks from before the crash never come. Afterwards the stores can be opened
   * again.
   */
  crash(): void {
    this.#life++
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

  /** `parts`: the operation is held back while one of these is stalled. */
  #afterDelay([least, most]: readonly [number, number], run: () => void, parts: readonly string[]): void {
    const life = this.#life
    const delayMs = (least === most ? least : least + this.#options.random() * (most - least)) * this.#slowness
    this.#options.schedule(delayMs, () => {
      if (life !== this.#life) return
      if (this.#stalled !== null && (this.#stalled === 'all' || parts.includes(this.#stalled))) this.#held.push(run)
      else run()
    })
  }
}

interface FoundingImage {
  record: FoundingRecord | null
  isDamaged: boolean
}

class MemoryFoundingStore implements FoundingStore {
  readonly #image: FoundingImage
  readonly #device: Device
  #isWriting = false

  constructor(image: FoundingImage, device: Device) {
    this.#image = image
    this.#device = device
  }

  read(): FoundingRecord | null {
    if (this.#image.isDamaged) throw damaged('the founding file of the memory disk', 'its checksum is wrong')
    return this.#image.record
  }

  write(record: FoundingRecord, done: (error: Error | null) => void): void {
    assert(!this.#isWriting && this.read() === null, 'a cluster is founded once')
    this.#isWriting = true
    this.#device.write(() => {
      this.#image.record = record
    }, done)
  }
}
