// Mutants of the lock table: queue order, attempts, deduplication and loading checkpoints.
import type { Mutant } from './mutant.ts'

const servesExpiredWaiter = {
  file: 'src/lockfsm/rules/queue.ts',
  find: 'if (hasRequestEnded(next, state.time)) {',
  put: 'if (false) {',
}

export const lockMutants: readonly Mutant[] = [
  {
    name: 'a checkpoint has releases that came after its entry',
    breaks: 'S7',
    edits: [
      {
        file: 'src/lockfsm/checkpoint/delta.ts',
        find: 'firstReleases(block, length)',
        put: 'firstReleases(block, Infinity)',
      },
    ],
  },
  {
    name: 'a loaded state does not continue the last block of tombstones',
    breaks: 'S7',
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'loadBlock(tombstones, {', put: 'void ({' }],
  },
  {
    name: 'a loaded state keeps the tombstones of ended sessions',
    breaks: 'S7',
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'yield* dropTombstonesOfEndedSessions(state);', put: '' }],
  },
  {
    number: 9,
    name: 'a loaded state has lost the process epochs of nodes',
    breaks: 'S4, S7, B97',
    edits: [
      {
        file: 'src/lockfsm/checkpoint/load.ts',
        find: 'state.epochs.set(node, { epoch, number, memoryBytes, shortage, digested });',
        put: '',
      },
    ],
  },
  {
    number: 11,
    name: 'a lock is granted to an expired waiter',
    breaks: 'S1, B102',
    edits: [servesExpiredWaiter],
  },
  {
    number: 12,
    name: 'a loaded state counts tokens from 1',
    breaks: 'S2',
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'state.nextToken = record.nextToken;', put: '' }],
  },
  {
    name: 'queues are served before everything due has ended',
    breaks: 'H6',
    edits: [
      servesExpiredWaiter,
      {
        file: 'src/lockfsm/rules/expiry.ts',
        find: 'for (const grant of ended)\n                grants.add(grant);',
        put: 'for (const grant of ended) {\n                endGrant(state, grant, grantEndReason(grant, state.time));\n                serveAll(step, new Set([grant.lock]), Infinity);\n            }',
      },
    ],
  },
  {
    name: 'grants of a session end in the order of a Map',
    breaks: 'H25, S7',
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'requests.sort(byToken)', put: 'requests' }],
  },
  {
    name: 'a lock goes to the last in its queue',
    breaks: 'L2',
    edits: [
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: '?? nextInQueue(state, lock);',
        put: '?? lock.queue.at(-1);',
      },
    ],
  },
  {
    name: 'a withdrawal removes all attempts of its request',
    breaks: 'H10',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'attempt.node !== commandId.node || attempt.epoch !== commandId.epoch || attempt.number !== withdrawn.number',
        put: 'attempt === undefined',
      },
    ],
  },
  {
    name: 'a retry replaces the earlier attempts of its request',
    breaks: 'H11',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'change.attempts = request.attempts.concat([attempt]);',
        put: 'change.attempts = [attempt];',
      },
    ],
  },
  {
    name: 'removed attempts still receive the grant',
    breaks: 'H12, H13',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'for (const attempt of leaving)\n        emitResult(step, attempt, resultOf(step.state, request));',
        put: 'request.left = [...(request.left ?? []), ...leaving];',
      },
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: 'for (const attempt of attempts)',
        put: 'for (const attempt of [...(request.left ?? []), ...attempts])',
      },
    ],
  },
  {
    name: 'a delayed duplicate of an acquire counts as a new request',
    breaks: 'H15',
    edits: [
      {
        file: 'src/lockfsm/rules/admission.ts',
        find: 'return state.time - submittedAt > ageMaxMs;',
        put: 'return false;',
      },
    ],
  },
  {
    name: 'a resent command is applied twice',
    breaks: 'S4, H20, B97',
    edits: [
      {
        file: 'src/lockfsm/rules/admission.ts',
        find: '(commandId.epoch === known.epoch && commandId.number <= known.number)',
        put: 'false',
      },
    ],
  },
  {
    name: 'a command from an earlier process epoch is applied',
    breaks: 'H24',
    edits: [{ file: 'src/lockfsm/rules/admission.ts', find: 'commandId.epoch < known.epoch || ', put: '' }],
  },
  {
    name: 'attempts from an earlier process epoch are kept when a node restarts',
    breaks: 'H12',
    edits: [
      {
        file: 'src/lockfsm/rules/admission.ts',
        find: 'if (commandId.epoch > known.epoch)\n        removeNodeAttempts(step, commandId.node, known);',
        put: '',
      },
    ],
  },
  {
    name: 'the process epoch does not depend on the disk',
    breaks: 'H24',
    edits: [
      { file: 'src/lockfsm/rules/admission.ts', find: 'rangeOf(state, node) * epochsPerDisk + stored', put: 'stored' },
    ],
  },
  {
    name: 'an unattended grant is kept as long as its session',
    breaks: 'H13, H14',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'request.token === null ? null : later(state, unattendedGrantOfSessionMs)',
        put: 'null',
      },
    ],
  },
  {
    name: 'an unattended wait without a session is kept',
    breaks: 'H23',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'const unattendedMs = 2_000;',
        put: 'const unattendedMs = 600_000;',
      },
    ],
  },
  {
    name: 'tombstones expire after 10 to 20 s',
    breaks: 'S4',
    edits: [{ file: 'src/lockfsm/dedup/tombstones.ts', find: 'const bucketsKept = 7;', put: 'const bucketsKept = 2;' }],
  },
  {
    name: 'a loaded queue keeps the order of its records',
    breaks: 'H25, L2',
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'lock.queue.sort(bySequence);', put: '' }],
  },
  {
    name: 'a checkpoint includes changes made while it is encoded',
    breaks: 'S7, B117',
    edits: [
      {
        file: 'src/lockfsm/state/changes.ts',
        find: 'capture(changes, item);',
        put: '',
      },
    ],
  },
  {
    name: 'a release that names another session is accepted',
    breaks: 'B116',
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: 'if (session !== null && session !== grant.session?.id)',
        put: 'if (false)',
      },
    ],
  },
  {
    name: 'any token releases the lock',
    breaks: 'B116, S1',
    edits: [
      {
        file: 'src/lockfsm/rules/holders.ts',
        find: 'return grant?.token === token ? grant : null;',
        put: 'return lock.holder ?? grant;',
      },
    ],
  },
  {
    name: 'an unattended grant is reclaimed although a retry has fetched it',
    breaks: 'S5, H14',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'change.reclaimAt = null;\n    scheduleRequest',
        put: 'scheduleRequest',
      },
    ],
  },
  {
    name: 'a renewal by token does not claim the grant',
    breaks: 'S5, H14',
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: 'change.claimed = true;\n    change.reclaimAt = null;',
        put: '',
      },
    ],
  },
  {
    name: 'a renewal does not claim the session',
    breaks: 'S5, H14',
    edits: [
      {
        file: 'src/lockfsm/rules/sessions.ts',
        find: 'change.deadline = renewed;\n    claimSession(state, session);',
        put: 'change.deadline = renewed;',
      },
    ],
  },
  {
    name: 'opening an ended session again creates a new one',
    breaks: 'S4',
    edits: [
      {
        file: 'src/lockfsm/rules/sessions.ts',
        find: "if (ended !== null)\n        return rejected({ code: 'session_ended', session: ended });",
        put: '',
      },
    ],
  },
  {
    name: 'a request that was canceled before it arrived is granted',
    breaks: 'S4, H15',
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: "recordTombstone(state, key, { how: 'cancelled_before_arrival', token: null }, by?.identity ?? null);",
        put: '',
      },
    ],
  },
  {
    name: 'declaring a node lost also removes attempts that came later',
    breaks: 'H12',
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: '(epoch === last.epoch && number <= last.number)',
        put: 'epoch === last.epoch',
      },
    ],
  },
]
