// Checks that the record of a run disappears only if an operator forgets it, or if the rule in docs/reference/jobs.md ("Run
// history") evicts it (H54). Clients cannot see an eviction, so their histories learn of the permitted ones from here.
import { assert } from '../../../../src/base/assert.ts'
import type { LockName } from '../../../../src/base/ids.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import { findRun } from '../../../../src/lockfsm/state/jobs.ts'
import type { RunRecord } from '../../../../src/lockfsm/state/run-record.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { runBytes } from '../../../../src/lockfsm/state/usage.ts'
import { since } from '../../../../src/lockfsm/state/version.ts'
import { expectedEvictions, jobBytes } from '../../../modules/lockfsm/eviction-model.ts'
import type { AppliedEntry } from './lifetimes.ts'

export interface RunName {
  readonly lock: LockName
  readonly name: string
}

/** A run that had a record before an entry, or an attempt that ended in it, and has no record afterwards. */
interface MissingRun extends RunName {
  readonly record: RunRecord | null
  readonly keep: boolean
  /** The entry may have written a record and evicted it at once, so that its size and identity are unknown. */
  readonly hasEnded: boolean
}

/** More than the attempt of a simulated client adds to a record. */
const attemptBytesMax = 1000

export class RunHistoryChecks {
  /** Receives each run that the rule has evicted. */
  onEviction: (run: RunName) => void = () => {}
  #records: readonly RunRecord[] = []

  applied(entry: AppliedEntry): void {
    const { state } = entry
    const missing = missingRuns(entry, this.#records)
    this.#records = [...state.jobs.byName.values()].flatMap(({ runsByName }) => [...runsByName.values()])
    if (state.version < since.runHistory) return
    for (const run of missing) {
      const objection = objectionToEviction(state, run, missing)
      if (objection === null) this.onEviction(run)
      // An attempt that did not count leaves no record.
      else if (run.record !== null)
        assert(isForgotten(entry, run), () => `H54: run ${run.name} of ${run.lock} was evicted, although ${objection}`)
    }
    checkOrder(entry, this.#records, missing)
  }
}

/** Compares the evictions with those of the model, unless the entry has replaced or forgotten a run that is missing. */
function checkOrder(entry: AppliedEntry, left: readonly RunRecord[], missing: readonly MissingRun[]): void {
  const { state, commands } = entry
  const isRewritten = commands.some(({ command }) => command.kind === 'forgetRuns' || command.kind === 'retryRun')
  if (missing.length === 0 || isRewritten || missing.some(({ hasEnded }) => hasEnded)) return
  const evicted = missing.flatMap(({ record }) => record ?? [])
  const expected = expectedEvictions([...left, ...evicted], {
    version: state.version,
    bytesMax: (state.memoryLimit ?? Infinity) / 4,
    isRequested: (run) => isRequested(state, run),
  })
  assert(
    describe(evicted) === describe(expected),
    () => `H54: the entry evicted ${describe(evicted)}, but the rule evicts ${describe(expected)}`,
  )
}

function describe(runs: readonly RunName[]): string {
  const names = runs.map(({ lock, name }) => `run ${name} of ${lock}`)
  return names.sort().join(', ') || 'nothing'
}

function missingRuns({ state }: AppliedEntry, before: readonly RunRecord[]): readonly MissingRun[] {
  const missing = new Map<string, MissingRun>()
  for (const record of before) {
    const { lock, name, keep } = record
    if (findRun(state, lock, name) === null)
      missing.set(`${lock}\n${name}`, { lock, name, keep, record, hasEnded: false })
  }
  for (const { lock, token, options, endedBy } of state.events) {
    const { once } = options
    if (once === null || token === null || endedBy === null || findRun(state, lock, once.run) !== null) continue
    const key = `${lock}\n${once.run}`
    const record = missing.get(key)?.record ?? null
    missing.set(key, { lock, name: once.run, keep: record?.keep ?? once.keep, record, hasEnded: true })
  }
  return [...missing.values()]
}

function objectionToEviction(state: LockState, run: MissingRun, missing: readonly MissingRun[]): string | null {
  if (run.keep) return 'it has keep'
  if (isRequested(state, run)) return 'it has a holder or a standby'
  const freeBytes = (state.memoryLimit ?? Infinity) / 4 - state.jobs.historyBytes
  return freeBytes >= jobBytes + largestBytes(missing) ? 'the history has room for it' : null
}

/** An upper bound for the size of the run that the entry evicted last. */
function largestBytes(missing: readonly MissingRun[]): number {
  return Math.max(
    ...missing.map(
      ({ record, hasEnded }) => (record === null ? 0 : runBytes(record)) + (hasEnded ? attemptBytesMax : 0),
    ),
  )
}

function isRequested({ locks }: LockState, run: RunName): boolean {
  const lock = locks.get(run.lock)
  return lock !== undefined && [...holdersIn(lock), ...lock.queue].some(({ options }) => options.once?.run === run.name)
}

function isForgotten({ commands }: AppliedEntry, { lock, name }: RunName): boolean {
  return commands.some(
    ({ command }) => command.kind === 'forgetRuns' && command.lock === lock && (command.run ?? name) === name,
  )
}
