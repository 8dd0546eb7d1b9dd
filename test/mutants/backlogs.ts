// Mutants of the per-entry work limit: unbounded work, forgotten deferred work, and ended records that still count.
import type { Mutant } from './mutant.ts'

const tests = ['lockfsm/rules/work-budget', 'lockfsm/backlog', 'lockfsm/rules/run-history']

function mutant(name: string, breaks: string, file: string, find: string, put: string): Mutant {
  return { name: `backlog: ${name}`, breaks, edits: [{ file: `src/${file}.ts`, find, put }], tests }
}

export const backlogMutants: readonly Mutant[] = [
  mutant(
    'a session is cleaned up in one entry',
    'B109, H74',
    'lockfsm/rules/sessions',
    '!spend(step, weightOf(request))',
    'false',
  ),
  mutant(
    'a closed session lives until its cleanup is done',
    'H74',
    'lockfsm/rules/sessions',
    'change.deadline = state.time;',
    '',
  ),
  mutant(
    'a loaded session does not know that it was closed',
    'S7, H74',
    'lockfsm/checkpoint/load',
    'closure: record.closure',
    'closure: null',
  ),
  mutant('a forced close has no lock delay', 'H74', 'lockfsm/rules/end-request', 'closure.isForced ||', ''),
  mutant(
    'a cleanup stays ahead of all other expiries',
    'L1',
    'lockfsm/state/deadlines',
    'session.cleanupAt ?? sessionEnd(session)',
    'earlier(session.cleanupAt, sessionEnd(session))',
  ),
  mutant('deferred queues are never served', 'L2', 'lockfsm/rules/expiry', 'serveBacklog(step);', ''),
  mutant(
    'a loaded state forgets the waiters of settled runs',
    'S7',
    'lockfsm/checkpoint/load',
    'yield* sortRequestsOfJobs(state);',
    '',
  ),
  mutant(
    'a new request overtakes a multi-lock request that is due',
    'L2',
    'lockfsm/rules/requests',
    ' && nextMultiLockWaiter(state, lock) === null',
    '',
  ),
  mutant(
    'ended holders cause a final lock_held',
    'H74',
    'lockfsm/rules/requests',
    'waitMs === 0 && mayBeFreed(state, awaited)',
    'false',
  ),
  mutant(
    'ended records cause a final quota_exceeded',
    'H74',
    'lockfsm/apply',
    'mayPassAfterCleanup(state, result) ? deferred : result',
    'result',
  ),
  mutant(
    'a lost attempt is granted before the sweep reaches it',
    'H12',
    'lockfsm/rules/queue',
    'removeLostAttempts(step, request);',
    '',
  ),
  mutant('a loaded state forgets its sweep', 'S7', 'lockfsm/checkpoint/load', 'state.sweep = record.sweep;', ''),
  mutant(
    'a sweep ends waits that came after its command',
    'L2',
    'lockfsm/rules/sweep',
    'before: state.nextSequence',
    'before: Infinity',
  ),
  mutant(
    'a loaded state forgets which grants were broken',
    'S7',
    'lockfsm/checkpoint/load',
    'markBroken(state, broken);',
    ';',
  ),
  mutant('a break also ends later grants', 'S5', 'lockfsm/state/deadlines', ' && token < broken.below', ''),
  mutant(
    'the work limit also applies to older cluster versions',
    'H39',
    'lockfsm/rules/work-budget',
    'version >= since.boundedWork',
    'true',
  ),
  {
    ...mutant(
      'an entry is packed by bytes alone',
      'B109',
      'node/commands/intake',
      ' || cost + command.cost > entryCostMax',
      '',
    ),
  },
  {
    ...mutant(
      'the leader proposes more than it can apply in a turn',
      'B109',
      'node/commands/leader-duties',
      ' && this.#unappliedCost() < unappliedCostMax',
      '',
    ),
  },
]
