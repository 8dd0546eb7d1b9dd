// The simulated block device under the stores of `MemoryDisk`. It decides when, and whether, each read and write
// completes. A crash preserves a prefix of the unsynced writes. The log and the state store have separate devices, so
// they lose writes independently.

export interface Device {
  read(run: () => void): void
  /**
   * Calls `makeDurable` before a successful `done`. If the device crashes first, it may or may not call `makeDurable`.
   */
  write(makeDurable: () => void, done: (error: Error | null) => void): void
}

export interface DeviceTiming {
  /** Calls `run` when an operation that starts now completes, unless the process has ended by then. */
  after(what: 'read' | 'write', run: () => void): void
  /** Returns the error for the next write to complete, or null if it succeeds. */
  nextFailure(): Error | null
}

interface UnsyncedWrite {
  readonly makeDurable: () => void
}

export class MemoryDevice implements Device {
  readonly #timing: DeviceTiming
  /** The writes in flight, in the order in which they started. */
  #unsynced: UnsyncedWrite[] = []

  constructor(timing: DeviceTiming) {
    this.#timing = timing
  }

  read(run: () => void): void {
    this.#timing.after('read', run)
  }

  write(makeDurable: () => void, done: (error: Error | null) => void): void {
    const write = { makeDurable }
    this.#unsynced.push(write)
    this.#timing.after('write', () => {
      const failure = this.#timing.nextFailure()
      if (failure === null) {
        this.#unsynced = this.#unsynced.filter((other) => other !== write)
        write.makeDurable()
      }
      done(failure)
    })
  }

  /** Makes a prefix of the unsynced writes durable, with its length chosen by `random`, and drops the rest. */
  crash(random: () => number): void {
    const unsynced = this.#unsynced.splice(0)
    if (unsynced.length === 0) return
    const kept = Math.floor(random() * (unsynced.length + 1))
    for (const write of unsynced.slice(0, kept)) write.makeDurable()
  }
}
