// Mutants of maximum hold times, cooldowns and breaking locks.
import type { Mutant } from './mutant.ts'

export const holdTimeMutants: readonly Mutant[] = [
  {
    name: 'a renewal extends a grant past its maximum hold time',
    breaks: 'a time guarantee',
    tests: ['lockfsm/rules/hold-times'],
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: 'grantDeadline(state, grant, newTtlMs) ?? state.time',
        put: 'state.time + newTtlMs',
      },
    ],
  },
  {
    name: 'a lock has no cooldown after its holder expired',
    breaks: 'a time guarantee',
    tests: ['lockfsm/rules/hold-times'],
    edits: [{ file: 'src/lockfsm/rules/cooldown.ts', find: 'isVoluntaryEnd(endedBy) ? 0 : lockDelayMs', put: '0' }],
  },
  {
    name: 'a session is not notified that one of its locks was taken away',
    breaks: 'H49',
    tests: ['lockfsm/rules/break'],
    edits: [{ file: 'src/lockfsm/rules/taken-grants.ts', find: '.lost += 1', put: '.lost += 0' }],
  },
  {
    name: 'the queue of a broken lock is not served',
    breaks: 'H42',
    tests: ['lockfsm/rules/break'],
    edits: [{ file: 'src/lockfsm/rules/break.ts', find: 'serve(step, last.lock)', put: '' }],
  },
  {
    name: 'a session keeps a lock past its maximum hold time',
    breaks: 'a time guarantee',
    tests: ['lockfsm/rules/hold-times'],
    edits: [
      {
        file: 'src/lockfsm/state/deadlines.ts',
        find: 'options.maxHoldMs === 0 ? own',
        put: 'options.maxHoldMs === 0 || own === null ? own',
      },
    ],
  },
  {
    name: 'the locks of a revoked session skip their lock delay',
    breaks: 'a time guarantee',
    tests: ['lockfsm/rules/hold-times'],
    edits: [{ file: 'src/lockfsm/rules/sessions.ts', find: "kind === 'forceCloseSession'", put: 'false' }],
  },
  {
    name: 'a lock delay also follows a release',
    breaks: 'L2',
    tests: ['lockfsm/rules/hold-times'],
    edits: [
      { file: 'src/lockfsm/rules/cooldown.ts', find: 'isVoluntaryEnd(endedBy) ? 0 : lockDelayMs', put: 'lockDelayMs' },
    ],
  },
  {
    name: 'a broken lock skips its lock delay',
    breaks: 'a time guarantee',
    tests: ['lockfsm/rules/break'],
    edits: [{ file: 'src/lockfsm/rules/break.ts', find: '{ reason }', put: '{ reason, mayCoolDown: false }' }],
  },
  {
    name: 'a rejected acquire prevents its session from being reclaimed',
    breaks: 'a rejection changes nothing',
    tests: ['lockfsm/rejections'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'session !== null && mayChange', put: 'session !== null' }],
  },
  {
    name: 'the client trusts session renewals beyond a maximum hold time',
    breaks: 'H58',
    tests: ['testing/hold-limits'],
    edits: [{ file: 'src/client/locks/lock.ts', find: 'maxHold === null', put: 'true' }],
  },
  {
    name: 'the client closes the session at the maximum hold time, which skips the lock delay',
    breaks: 'a time guarantee',
    tests: ['testing/hold-limits'],
    edits: [{ file: 'src/client/locks/session.ts', find: "endedBy !== 'max_hold'", put: 'true' }],
  },
  {
    name: 'the client only counts the locks of its session to find one that was broken',
    breaks: 'H49',
    tests: ['testing/hold-limits'],
    edits: [{ file: 'src/client/locks/taken-locks.ts', find: 'renewal.lost > this.count || ', put: '' }],
  },
  {
    name: 'the client retries a break whose response was lost',
    breaks: 'H57',
    tests: ['client/locks/lost-responses'],
    edits: [
      {
        file: 'src/client/calls/operations.ts',
        find: "effect: 'once', about: { lock }",
        put: "effect: 'repeatable', about: { lock }",
      },
    ],
  },
]
