// Mutants of lock and session revocation. Most of them let two holders overlap.
import type { Mutant } from './mutant.ts'

const revoking = 'src/lockfsm/rules/revoke.ts'
const inTable = { tests: ['lockfsm/rules/revoke'] }
const inClient = { tests: ['testing/revoking'] }
const inRenewer = { tests: ['client/renewal/state-machine-revocation'] }
const withLostAnswers = { tests: ['client/locks/lost-responses'] }

export const revokingMutants: readonly Mutant[] = [
  {
    name: 'a revoked grant ends at once',
    breaks: 'S5',
    ...inTable,
    edits: [{ file: revoking, find: 'change.deadline = expiryOf(grant)', put: 'change.deadline = state.time + 1' }],
  },
  {
    name: 'a revoked grant is renewed',
    breaks: 'a time guarantee',
    ...inTable,
    edits: [{ file: 'src/lockfsm/rules/grants.ts', find: 'revocation !== null', put: 'false' }],
  },
  {
    name: 'a session that has not declared support outlives a revoked grant',
    breaks: 'H72',
    ...inTable,
    edits: [
      {
        file: 'src/lockfsm/rules/sessions.ts',
        find: 'supportsRevoke: command.supportsRevoke &&',
        put: 'supportsRevoke:',
      },
    ],
  },
  {
    name: 'a revoked session is renewed',
    breaks: 'H72',
    ...inTable,
    edits: [{ file: 'src/lockfsm/rules/sessions.ts', find: 'if (session.revocation !== null)', put: 'if (false)' }],
  },
  {
    name: 'a renewal does not list the revoked grants of its session',
    breaks: 'H72',
    ...inTable,
    edits: [{ file: 'src/lockfsm/rules/sessions.ts', find: 'session.taken === null', put: 'true' }],
  },
  {
    name: 'a revoked grant is evicted from a full list of taken grants',
    breaks: 'H72',
    ...inTable,
    edits: [
      { file: 'src/lockfsm/rules/taken-grants.ts', find: 'taken.find((each) => !isRevoked(each))', put: 'taken[0]' },
    ],
  },
  {
    name: 'an operator of one lock revokes a session with other locks',
    breaks: 'permissions',
    ...inTable,
    edits: [{ file: revoking, find: '!mayRevokeAnySession', put: 'false' }],
  },
  {
    name: 'the client trusts session renewals for a revoked lock',
    breaks: 'H72',
    ...inClient,
    edits: [{ file: 'src/client/locks/held-lease.ts', find: 'limit !== undefined', put: 'false' }],
  },
  {
    name: 'the client closes the session of a revoked lock at its deadline, and so skips the lock delay',
    breaks: 'a time guarantee',
    ...inClient,
    edits: [{ file: 'src/client/locks/session.ts', find: "endedBy !== 'revoked'", put: 'true' }],
  },
  {
    name: 'work that was stopped by a revocation counts as a success',
    breaks: 'a reported loss',
    ...inClient,
    edits: [{ file: 'src/client/locks/with-lock.ts', find: 'revocation !== null', put: 'false' }],
  },
  {
    name: 'a revoked leader hands over although only the end of its process stops its work',
    breaks: 'S5',
    ...inClient,
    edits: [{ file: 'src/client/locks/election.ts', find: "onLost === 'abort'", put: 'true' }],
  },
  {
    name: 'the renewer does not know the locks of a session whose loss ends the process',
    breaks: 'onLost',
    tests: ['cluster/revoking'],
    edits: [{ file: 'src/client/locks/taken-locks.ts', find: "onLost !== 'abort'", put: 'false' }],
  },
  {
    name: 'a late response revives a session that has lost a lock',
    breaks: 'H73',
    ...inRenewer,
    edits: [{ file: 'src/client/renewal/state-machine.ts', find: 'facts.lost > 0', put: 'false' }],
  },
  {
    name: 'the client uses a grant that a renewal has already listed as taken',
    breaks: 'H73',
    ...withLostAnswers,
    edits: [{ file: 'src/client/locks/taken-locks.ts', find: 'scope.isIdle', put: 'true' }],
  },
  {
    name: 'a long wait counts a renewal for a grant that was revoked before it',
    breaks: 'H73',
    ...withLostAnswers,
    edits: [{ file: 'src/client/locks/waiting-lease.ts', find: 'lost > 0', put: 'false' }],
  },
  {
    name: 'the client retries a revocation that names no token',
    breaks: 'H57',
    ...withLostAnswers,
    edits: [
      {
        file: 'src/client/calls/operations.ts',
        find: "token === undefined ? 'once' : 'repeatable'",
        put: "'repeatable'",
      },
    ],
  },
]
