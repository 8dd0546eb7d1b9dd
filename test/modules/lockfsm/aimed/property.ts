// The properties of the lock table under the aimed history of a seed.
import { deepStrictEqual } from 'node:assert'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { checkLoadedState } from '../../../support/lockfsm/loaded-state.ts'
import { Disk } from '../disk.ts'
import { checkViews } from '../views/model/check.ts'
import { fingerprintOf } from './fingerprint.ts'
import { traceOf } from './trace.ts'

const entriesPerCheckpoint = 7
const entriesPerView = 8
const entriesPerLoad = 2 * entriesPerCheckpoint

/** The invariants hold after every entry, and a replica that loads its checkpoints has the same effects as one that does not. */
export function checkAimedHistory(seed: number): void {
  const disk = new Disk()
  const visit = (state: LockState, position: number): LockState => {
    checkState(state)
    if (position % entriesPerCheckpoint !== 0) return state
    disk.begin(state)
    disk.take(Infinity)
    if (position % entriesPerLoad !== 0) return state
    const loaded = disk.load(state.limits, position)
    checkLoadedState(state, loaded)
    checkState(loaded)
    return loaded
  }

  const withoutLoads = traceOf(seed, { lastVersion: newestClusterVersion })
  for (const { effects } of traceOf(seed, { lastVersion: newestClusterVersion, visit })) {
    const expected = withoutLoads.next().value?.effects
    if (fingerprintOf(effects) !== fingerprintOf(expected)) deepStrictEqual(effects, expected)
  }
}

/** The views agree with their references, also in the rare states of a backlog. */
export function checkAimedViews(seed: number): void {
  const visit = (state: LockState, position: number): LockState => {
    if (position % (hasBacklog(state) ? 2 : entriesPerView) === 0) checkViews(state)
    return state
  }
  Array.from(traceOf(seed, { lastVersion: newestClusterVersion, visit }))
}
