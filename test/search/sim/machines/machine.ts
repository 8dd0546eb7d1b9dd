// One simulated machine: a disk that outlives its processes, a clock, and at most one process running a real node.
import { asProcessEpoch } from '../../../../src/base/ids.ts'
import type { Index, NodeId } from '../../../../src/base/ids.ts'
import type { CompactionOptions } from '../../../../src/node/checkpoints/compaction.ts'
import type { Failure, Report } from '../../../../src/node/host/host.ts'
import { HoldfastNode } from '../../../../src/node/node.ts'
import type { NodeDeps, NodeOptions } from '../../../../src/node/node.ts'
import { hashRecord, expiredKeyRanges } from '../../../../src/codec/record.ts'
import { DamagedError } from '../../../../src/storage/log-store.ts'
import type { LogBatch, LogStore } from '../../../../src/storage/log-store.ts'
import { DamagedStateError } from '../../../../src/storage/state-store.ts'
import type { StateStore } from '../../../../src/storage/state-store.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { crashingLog, crashingState } from './crashing-stores.ts'
import { SimJournal } from './journal.ts'
import { addressOf } from './network.ts'
import type { Attachment } from './network.ts'
import { ProcessEnd, SimProcess } from './process.ts'
import type { ClockSkew, ProcessEvents, ProcessFaults } from './process.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { ReleasePicker } from './releases.ts'
import { precondition } from '../../../support/harness-error.ts'

export interface MachineDeps {
  readonly setup: Omit<NodeOptions, 'releaseInfo' | 'finalizeAfterMs'>
  readonly peerVersions: ReleasePicker
  readonly timeline: Timeline
  readonly network: Attachment
  readonly random: Random
  readonly clock: ClockSkew
  readonly faults: ProcessFaults
  readonly writeMs: readonly [number, number]
  readonly events: MachineEvents
  /** Milliseconds since 1970, used in disk IDs; null if nothing depends on them. */
  readonly wallClock: (() => number) | null
}

export interface MachineEvents {
  /** The node has finished an event loop turn, so its state is consistent and may be checked. */
  afterTurn(machine: Machine): void
  /** A log write begins. */
  writes(machine: Machine, batch: LogBatch): void
  /** A checkpoint or a snapshot has become the machine's durable state. */
  stateStored(machine: Machine): void
  /** The process has ended, and its node can still be inspected. `failure` is the reason if it exited on its own. */
  ended(machine: Machine, failure: Failure | null): void
  report(machine: Machine, report: Report): void
  readonly threw?: ProcessEvents['threw']
}

/** A journal stays with its disk, which may be removed and mounted again. */
const journals = new WeakMap<MemoryDisk, SimJournal>()

const ampleMemory = { freeBytes: 1e9, tableBytes: 1e9 }

export class Machine {
  readonly id: NodeId
  readonly clock: ClockSkew
  readonly faults: ProcessFaults
  /**
   * The flags of the machine's next process. Scripts can also choose the release, which is otherwise drawn at random.
   */
  flags: Pick<NodeOptions, 'members' | 'addresses' | 'join'> &
    Partial<Pick<NodeOptions, 'releaseInfo' | 'finalizeAfterMs'>>
  disk: MemoryDisk
  process: SimProcess | null = null
  node: HoldfastNode | null = null
  /** A graceful shutdown is in progress. */
  isStopping = false
  /** A write failure was injected, so the process is allowed to exit because of it. */
  mayFailToWrite = false
  #isFull = false
  snapshotsInstalled = 0
  /** The extra time that the verification of the next snapshot takes, as if the snapshot were large. */
  nextSnapshotDelayMs = 0
  /** The node reads these limits whenever it needs them, so a script can change them while the node runs. */
  readonly compaction: CompactionOptions
  /** Free disk space. 0 counts as low. */
  freeBytes = 1e9
  /** The machine's free memory, and the amount available to the lock table. */
  memory = ampleMemory
  /** When the process last read a frame from each peer, on its own clock. */
  readonly heardAt = new Map<NodeId, number>()
  /** How many processes have been started so far. */
  starts = 0
  /** The log indexes of all checkpoints and snapshots that the machine has stored. */
  readonly checkpoints: Index[] = []
  readonly #deps: MachineDeps
  readonly #random: Random

  constructor(deps: MachineDeps) {
    this.id = deps.setup.self
    this.flags = deps.setup
    this.compaction = { ...deps.setup.compaction }
    this.clock = deps.clock
    this.faults = deps.faults
    this.#deps = deps
    this.#random = deps.random.fork(this.id)
    this.disk = this.#newDisk()
  }

  /** The address at which the machine's next process listens. */
  get address(): string {
    return this.flags.addresses.get(this.id) ?? addressOf(this.id)
  }

  get journal(): SimJournal {
    return journals.getOrInsertComputed(this.disk, () => new SimJournal(this.#random.fork(`journal ${this.starts}`)))
  }

  get isUp(): boolean {
    return this.process?.alive === true
  }

  /** Starts a process on the current disk. With `crashCountdown`, it crashes after that many I/O calls. */
  start(crashCountdown: number | null = null): void {
    this.#start(crashCountdown, false)
  }

  /**
   * Simulates resuming a VM snapshot that includes memory. A JavaScript process cannot be copied, so this starts a new
   * one with the process epoch that is stored on the disk. It numbers its commands from the start.
   */
  resume(): void {
    this.#start(null, true)
  }

  /**
   * Creates a second machine for the same member, with an empty disk, an address unknown to its peers, and no checks.
   */
  clone(ended: (failure: Failure | null) => void): Machine {
    const { network } = this.#deps
    const events = { afterTurn: () => {}, writes: () => {}, stateStored: () => {}, report: () => {} }
    return new Machine({
      ...this.#deps,
      network: network.forClone(),
      random: this.#random.fork('clone'),
      clock: { ...this.clock },
      events: { ...events, ended: (_, failure) => ended(failure) },
    })
  }

  #start(crashCountdown: number | null, isResumed: boolean): void {
    if (this.isUp) return
    const { timeline, network, events } = this.#deps
    network.powered(this.id)
    const process: SimProcess = new SimProcess({
      timeline,
      random: this.#random.fork(`process ${++this.starts}`),
      clock: this.clock,
      faults: this.faults,
      events: {
        ended: (failure) => this.#processEnded(process, failure, false),
        afterTurn: () => events.afterTurn(this),
        report: (report) => events.report(this, report),
        threw: events.threw,
      },
      // The first random number sets the extra increase of the process epoch, which must be 0 for a resumed process.
      drawn: isResumed ? [0] : [],
      wallClock: this.#deps.wallClock,
    })
    process.crashCountdown = crashCountdown
    this.process = process
    this.isStopping = false
    this.mayFailToWrite = this.#isFull
    this.heardAt.clear()
    process.begin(() => this.#boot(process, isResumed))
  }

  #stateStored(): void {
    const { checkpoint } = this.disk.durable().state
    if (checkpoint !== null) this.checkpoints.push(checkpoint.index)
    this.#deps.events.stateStored(this)
  }

  #delaySnapshot(process: SimProcess, proceed: () => void): void {
    if (this.nextSnapshotDelayMs === 0) return proceed()
    this.#deps.timeline.after(this.nextSnapshotDelayMs, () => process.arrive(proceed))
    this.nextSnapshotDelayMs = 0
  }

  /** Starts the node as src/start.ts does: a damaged state is discarded, and any other damage ends the process. */
  #boot(process: SimProcess, isResumed: boolean): void {
    const { timeline, network, events, peerVersions } = this.#deps
    try {
      const { journal } = this
      journal.recover()
      const log = this.disk.openLog()
      const { finalizeAfterMs } = peerVersions
      const setup = {
        ...this.#deps.setup,
        releaseInfo: peerVersions.next(this, log.version),
        finalizeAfterMs,
        ...this.flags,
        compaction: this.compaction,
      }
      let state = this.#openState()
      const opened = (): StateStore =>
        crashingState(state, process, {
          stored: () => this.#stateStored(),
          verifies: (proceed) => this.#delaySnapshot(process, proceed),
        })
      const deps: NodeDeps = {
        host: process,
        wire: network.wireOf(this.id, process, this.address),
        store: crashingLog(isResumed ? withPreviousEpoch(log) : log, process, {
          writes: (batch) => {
            events.writes(this, batch)
            journal.begin(batch, log.version)
          },
          written: () => journal.complete(),
          closed: () => this.#closed(process),
        }),
        state: opened(),
        resetState: (done) => {
          process.crashPoint()
          void state.close()
          this.disk.wipeState()
          state = this.disk.openState()
          done(null, opened())
        },
        bootstrapStore: this.disk.openBootstrap(),
        memory: {
          tableBytes: () => this.memory.tableBytes,
          freeBytes: (done) => timeline.after(0.1, () => process.arrive(() => done(null, this.memory.freeBytes))),
        },
        volume: {
          freeBytes: (done) => timeline.after(0.1, () => process.arrive(() => done(null, this.freeBytes))),
        },
      }
      this.node = new HoldfastNode(setup, deps)
      this.node.start()
    } catch (error) {
      if (!(error instanceof DamagedError)) throw error
      throw new ProcessEnd({ code: 'damaged', message: error.message, advice: '' })
    }
  }

  #openState(): StateStore {
    try {
      return this.disk.openState()
    } catch (error) {
      if (!(error instanceof DamagedStateError)) throw error
      this.#deps.events.report(this, { level: 'error', message: `the state on disk is damaged: ${error.message}` })
      this.disk.wipeState()
      return this.disk.openState()
    }
  }

  /** Records that the process read a frame from this peer. */
  heard(from: NodeId): void {
    if (this.process !== null) this.heardAt.set(from, this.process.now())
  }

  /** Asks the process to shut down gracefully, as Ctrl-C does. */
  stop(): void {
    const { process, node } = this
    if (process === null || node === null || !process.alive || this.isStopping) return
    process.arrive(() => {
      if (this.isStopping) return
      this.isStopping = true
      // The callback would run from a promise, outside virtual time, so `#closed` ends the process instead.
      node.stop(() => {})
    })
  }

  /** The next write fails, as on a full disk. */
  failWrite(): void {
    if (!this.isUp) return
    this.mayFailToWrite = true
    this.disk.failNextWrite(new Error('no space left on device (simulated)'))
  }

  /** Every write fails from now on, until `free` is called. */
  fill(): void {
    this.#isFull = true
    this.mayFailToWrite = true
    this.disk.fill()
  }

  free(): void {
    this.#isFull = false
    this.disk.free()
  }

  /** Ends any shortage of disk space or memory. */
  endShortage(): void {
    this.freeBytes = 1e9
    this.memory = ampleMemory
  }

  /** Kills the process, as SIGKILL does. With `isPowerLoss`, its peers get no TCP resets. */
  crash(isPowerLoss: boolean): void {
    const { process } = this
    if (process === null || !process.alive) return
    process.alive = false
    this.#processEnded(process, null, isPowerLoss)
  }

  /** Replaces the current disk with one that was removed earlier. */
  mount(disk: MemoryDisk): void {
    this.crash(false)
    this.#isFull = false
    this.disk = disk
  }

  /** Replaces the current disk with an empty one. */
  wipe(): void {
    this.crash(false)
    this.#isFull = false
    this.disk = this.#newDisk()
  }

  /**
   * Closing the log is the last step of a shutdown. The process exits 20 ms later, once its responses have been sent.
   */
  #closed(process: SimProcess): void {
    this.#deps.timeline.after(20, () => {
      if (process.alive) this.crash(false)
    })
  }

  #processEnded(process: SimProcess, failure: Failure | null, isPowerLoss: boolean): void {
    if (this.process !== process) return
    process.kill()
    this.disk.crash()
    this.journal.crash(this.disk.durable().lastIndex)
    this.#deps.network.processEnded(this.id, isPowerLoss)
    this.#deps.events.ended(this, failure)
    this.node = null
  }

  #newDisk(): MemoryDisk {
    const { timeline, writeMs } = this.#deps
    const random = this.#random.fork(`disk ${this.starts}`)
    return new MemoryDisk({
      schedule: (delayMs, run) => {
        timeline.after(delayMs, () => {
          // A clone's disk is written before the machine has a process.
          if (this.process === null) run()
          else this.process.arrive(run)
        })
      },
      random: () => random.next(),
      writeMs,
      // A read may take longer than the writes after it, so that its result is out of date when it arrives.
      readMs: [0, random.pick([0, 1, 10, 50])],
      rules: { hashRecord, expiredKeyRanges },
    })
  }
}

/**
 * Wraps the log so that it reports the previous process epoch. The starting node then derives the stored epoch again.
 */
function withPreviousEpoch(log: LogStore): LogStore {
  const { meta } = log.stored
  precondition(meta !== null, 'a disk with a run')
  const stored = { ...log.stored, meta: { ...meta, epoch: asProcessEpoch(meta.epoch - 1) } }
  return {
    stored,
    get bytes() {
      return log.bytes
    },
    get version() {
      return log.version
    },
    write: (batch, done) => log.write(batch, done),
    read: (range, done) => log.read(range, done),
    chainAt: (index, done) => log.chainAt(index, done),
    close: () => log.close(),
  }
}
