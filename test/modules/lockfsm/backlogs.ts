// Classifies the work that an entry can leave for the next one. Tests count each kind, to show that their random
// histories actually produce backlogs.
import { firstDue } from '../../../src/lockfsm/collections/deadline-heap.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'

const tests = {
  'unfinished session cleanups': ({ cleanups }) => cleanups.size > 0,
  'unserved queues': ({ unserved }) => unserved.size > 0,
  'unserved multi-locks': ({ multiLockWaits }) => multiLockWaits.ready > 0,
  'unfinished sweeps': ({ sweep }) => sweep !== null,
  'unfinished breaks': ({ breaks }) => breaks.length > 0,
  'overdue requests': ({ deadlines, time }) => firstDue(deadlines, time)?.kind === 'request',
} as const satisfies Record<string, (state: LockState) => boolean>

export type BacklogKind = keyof typeof tests
export const backlogKinds = Object.keys(tests) as readonly BacklogKind[]

export function backlogsOf(state: LockState): readonly BacklogKind[] {
  return backlogKinds.filter((kind) => tests[kind](state))
}
