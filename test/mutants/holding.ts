// Mistakes with how long a lock is held and rests, and with locks that somebody else ends.
import type { Mutant } from './mutant.ts'

export const holdingMutants: readonly Mutant[] = [
  {
    name: 'a renewal prolongs a grant past its longest hold',
    breaks: 'a promised time',
    tests: ['lockfsm/rules/holding'],
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: 'grantDeadline(state, grant, newTtlMs) ?? state.time',
        put: 'state.time + newTtlMs',
      },
    ],
  },
  {
    name: 'a lock does not rest after a holder that expired',
    breaks: 'a promised time',
    tests: ['lockfsm/rules/holding'],
    edits: [{ file: 'src/lockfsm/rules/rest.ts', find: 'isGivenBack(endedBy) ? 0 : lockDelayMs', put: '0' }],
  },
  {
    name: 'a session is not told that one of its locks was taken from it',
    breaks: 'H49',
    tests: ['lockfsm/rules/breaking'],
    edits: [{ file: 'src/lockfsm/rules/taken-grants.ts', find: '.lost += 1', put: '.lost += 0' }],
  },
  {
    name: 'nobody looks at the queue of a lock that was broken',
    breaks: 'H42',
    tests: ['lockfsm/rules/breaking'],
    edits: [{ file: 'src/lockfsm/rules/breaking.ts', find: 'serve(step, last.lock)', put: '' }],
  },
  {
    name: 'a session keeps a lock past its longest hold',
    breaks: 'a promised time',
    tests: ['lockfsm/rules/holding'],
    edits: [
      {
        file: 'src/lockfsm/state/due.ts',
        find: 'terms.maxHoldMs === 0 ? own',
        put: 'terms.maxHoldMs === 0 || own === null ? own',
      },
    ],
  },
  {
    name: 'the locks of a revoked session pass on without their lock delay',
    breaks: 'a promised time',
    tests: ['lockfsm/rules/holding'],
    edits: [{ file: 'src/lockfsm/rules/session-end.ts', find: "kind === 'revokeSession'", put: 'false' }],
  },
  {
    name: 'a lock delay also follows a release',
    breaks: 'L2',
    tests: ['lockfsm/rules/holding'],
    edits: [{ file: 'src/lockfsm/rules/rest.ts', find: 'isGivenBack(endedBy) ? 0 : lockDelayMs', put: 'lockDelayMs' }],
  },
  {
    name: 'a lock that was broken passes on without its lock delay',
    breaks: 'a promised time',
    tests: ['lockfsm/rules/breaking'],
    edits: [{ file: 'src/lockfsm/rules/breaking.ts', find: '{ reason }', put: '{ reason, mayRest: false }' }],
  },
  {
    name: 'a refused acquire keeps its session from being given back',
    breaks: 'a refusal changes nothing',
    tests: ['lockfsm/refusals'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'session !== null && mayChange', put: 'session !== null' }],
  },
  {
    name: 'the client believes the renewals of a session beyond a longest hold',
    breaks: 'H58',
    tests: ['testing/holding'],
    unseen: 'its clients do not use this part of ours',
    edits: [{ file: 'src/client/locks/longest-hold.ts', find: 'granted.maxValidForMs === undefined', put: 'true' }],
  },
  {
    name: 'the client closes the session at a longest hold, and so skips the lock delay',
    breaks: 'a promised time',
    tests: ['testing/holding'],
    unseen: 'its clients do not use this part of ours',
    edits: [{ file: 'src/client/locks/own-session.ts', find: "loss.details.endedBy === 'max_hold'", put: 'false' }],
  },
  {
    name: 'the client only counts the locks of its session to find one that was broken',
    breaks: 'H49',
    tests: ['testing/holding'],
    unseen: 'its clients do not use this part of ours',
    edits: [{ file: 'src/client/locks/taken-locks.ts', find: 'said.lost > this.count || ', put: '' }],
  },
  {
    name: 'the client repeats a break whose answer was lost',
    breaks: 'H57',
    tests: ['client/locks/lost-answers'],
    unseen: 'its clients do not use this part of ours',
    edits: [{ file: 'src/client/calls/ending-calls.ts', find: "effect: 'once'", put: "effect: 'repeatable'" }],
  },
]
