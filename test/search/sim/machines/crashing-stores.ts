// Wraps a machine's log and state stores, so that the process can crash before any call (see `crashCountdown`), and the
// checks are notified of all durable writes.
import type { LogBatch, LogStore } from '../../../../src/storage/log-store.ts'
import type { CheckpointWriter, StateInstall, StateStore } from '../../../../src/storage/state-store.ts'
import type { SimProcess } from './process.ts'

export function crashingLog(
  store: LogStore,
  process: SimProcess,
  events: { writes(batch: LogBatch): void; written(): void; closed(): void },
): LogStore {
  return {
    get stored() {
      return store.stored
    },
    get bytes() {
      return store.bytes
    },
    get version() {
      return store.version
    },
    write: (batch, done) => {
      process.crashPoint()
      events.writes(batch)
      store.write(batch, (error) => {
        if (error === null) events.written()
        done(error)
      })
    },
    read: withCrashPoint(process, (range, done) => store.read(range, done)),
    chainAt: withCrashPoint(process, (index, done) => store.chainAt(index, done)),
    close: () => {
      events.closed()
      return store.close()
    },
  }
}

export interface StateEvents {
  /** A checkpoint, or the records of a snapshot, have become the durable state. */
  stored(): void
  /** The node wants to verify a snapshot. The store does that once `proceed` is called. */
  verifies(proceed: () => void): void
}

export function crashingState(store: StateStore, process: SimProcess, events: StateEvents): StateStore {
  const notifying = (done: (error: Error | null) => void) => (error: Error | null) => {
    if (error === null) events.stored()
    done(error)
  }
  const writer = (made: CheckpointWriter): CheckpointWriter => ({
    put: (record) => made.put(record),
    delete: (key) => made.delete(key),
    commit: withCrashPoint(process, (checkpoint, done) => made.commit(checkpoint, notifying(done))),
    abandon: () => made.abandon(),
  })
  const install = (made: StateInstall): StateInstall => ({
    generation: made.generation,
    put: withCrashPoint(process, (records, done) => made.put(records, done)),
    finish: withCrashPoint(process, (checkpoint, done) => events.verifies(() => made.finish(checkpoint, done))),
    flip: withCrashPoint(process, (done) => made.flip(notifying(done))),
    discard: withCrashPoint(process, (done) => made.discard(done)),
  })
  return {
    get stored() {
      return store.stored
    },
    get nextGeneration() {
      return store.nextGeneration
    },
    load: withCrashPoint(process, (take, done) => store.load(take, done)),
    begin: () => writer(store.begin()),
    openView: () => store.openView(),
    install: (generation) => install(store.install(generation)),
    close: () => store.close(),
  }
}

function withCrashPoint<Args extends readonly unknown[], Result>(
  process: SimProcess,
  call: (...args: Args) => Result,
): (...args: Args) => Result {
  return (...args) => {
    process.crashPoint()
    return call(...args)
  }
}
