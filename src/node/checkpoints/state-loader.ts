// Loads the records of a checkpoint, from disk or from a snapshot, into a lock table, and verifies their count and
// digest against the checkpoint. The lock table itself restores times and ordering. Loading yields to the event loop,
// so a million records take many turns.
import { AssertionFailure } from '../../base/assert.ts'
import { createDigestBuilder, digestLoaded } from '../../codec/digest.ts'
import type { DigestBuilder } from '../../codec/digest.ts'
import { newestClusterVersion } from '../../lockfsm/state/version.ts'
import { FormatError } from '../../codec/msgpack.ts'
import { decodeRecord } from '../../codec/record.ts'
import { beginLoading, finishLoading, loadRecord } from '../../lockfsm/checkpoint/load.ts'
import type { LoadContext } from '../../lockfsm/checkpoint/load.ts'
import type { Limits, LockState } from '../../lockfsm/state/state.ts'
import { DamagedError } from '../../storage/log-store.ts'
import type { StateStore } from '../../storage/state-store.ts'
import type { LoadedRecordBytes } from '../../codec/record.ts'
import type { Checkpoint } from '../../codec/checkpoint.ts'
import { damagedState } from '../../storage/damage.ts'
import type { Host } from '../host/host.ts'
import { Pacer } from '../host/pacer.ts'
import type { Pace } from '../host/pacer.ts'

const loadingPace: Pace = { share: 1, sliceMs: 5, stepsMax: 100 }

export interface LoadedState {
  readonly table: LockState
  readonly digestBuilder: DigestBuilder
}

export class StateLoader {
  readonly #host: Host
  readonly #loading: LoadContext
  readonly #digestBuilder = createDigestBuilder()

  constructor(host: Host, limits: Limits, { oldestBucket, records }: Pick<Checkpoint, 'oldestBucket' | 'records'>) {
    host.expectRecords?.(records)
    this.#host = host
    this.#loading = beginLoading(limits, oldestBucket)
  }

  /**
   * Loads one record. Throws FormatError if it is malformed, contradicts another, or has a cluster version that this
   * release does not support.
   */
  add(bytes: LoadedRecordBytes): void {
    const record = decodeRecord(bytes)
    if (record.kind === 'counters' && record.version > newestClusterVersion)
      throw new FormatError(`a state of cluster version ${record.version}, which this release does not support`)
    const digested = digestLoaded(this.#digestBuilder, record, bytes)
    asFormatError(() => loadRecord(this.#loading, record, digested))
  }

  /**
   * Call it after the last record. If the records do not match the checkpoint, `problem` says why and `loaded` is null.
   */
  finish(checkpoint: Checkpoint, done: (problem: string, loaded: LoadedState | null) => void): void {
    this.#host.expectRecords?.(0)
    const { digest, records } = this.#digestBuilder
    if (records !== checkpoint.records) return done(`${records} records, not ${checkpoint.records}`, null)
    if (digest !== checkpoint.digest) return done('the digest of the records does not match', null)
    const steps = finishLoading(this.#loading)
    new Pacer(this.#host, loadingPace).add(() => {
      const step = this.#next(steps)
      if (step instanceof FormatError) done(step.message, null)
      else if (step.done === true) done('', { table: step.value, digestBuilder: this.#digestBuilder })
      else return true
      return false
    })
  }

  #next(steps: Generator<undefined, LockState>): IteratorResult<undefined, LockState> | FormatError {
    try {
      return asFormatError(() => steps.next())
    } catch (error) {
      if (error instanceof FormatError) return error
      throw error
    }
  }
}

/**
 * Converts the lock table's assertion failures to FormatError. These records are external input, so an inconsistency in
 * them is not a bug in this process.
 */
function asFormatError<T>(build: () => T): T {
  try {
    return build()
  } catch (error) {
    if (!(error instanceof AssertionFailure)) throw error
    throw new FormatError(`records that contradict each other: ${error.message}`, { cause: error })
  }
}

export interface LoadStateDeps {
  readonly host: Host
  readonly state: Pick<StateStore, 'stored' | 'load' | 'preload'>
  readonly limits: Limits
  /** Whether the store is being closed and must no longer be used. */
  readonly isStopped: () => boolean
}

type LoadCallback = (error: Error | null, loaded: LoadedState | null) => void

/**
 * Loads the state on disk. If it does not match its checkpoint, the error is a DamagedStateError. The node deletes a
 * damaged state, so that verdict never rests on the store's `preload`: after any failure of it, the load starts over.
 */
export function loadState({ host, state, limits, isStopped }: LoadStateDeps, done: LoadCallback): void {
  const { stored, preload } = state
  if (preload === undefined) return buildTable(host, state, limits, done)
  buildTable(host, { stored, load: preload }, limits, (error, loaded) => {
    if (error === null || isStopped()) return done(error, loaded)
    const details = { reason: error instanceof DamagedError ? error.finding : error.message }
    host.report({
      level: 'warn',
      message: 'failed to load the state with a second thread: loading it without',
      details,
    })
    buildTable(host, state, limits, done)
  })
}

function buildTable(host: Host, store: Pick<StateStore, 'stored' | 'load'>, limits: Limits, done: LoadCallback): void {
  const { checkpoint } = store.stored
  if (checkpoint === null) return done(null, null)
  const loading = new StateLoader(host, limits, checkpoint)
  let unreadable: FormatError | null = null
  store.load(
    (records) => {
      try {
        for (const bytes of records) loading.add(bytes)
      } catch (error) {
        if (!(error instanceof FormatError)) throw error
        unreadable ??= error
      }
    },
    (error) => {
      if (error !== null) return done(error, null)
      // The checksums matched, so the disk returned what was written, but a record cannot be decoded.
      if (unreadable !== null) return done(damagedState('state', unreadable.message), null)
      loading.finish(checkpoint, (problem, loaded) =>
        done(
          loaded === null ? damagedState('state', `the checkpoint at ${checkpoint.index}: ${problem}`) : null,
          loaded,
        ),
      )
    },
  )
}
