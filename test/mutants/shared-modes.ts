// Mutants of read-write locks and semaphores: mode compatibility, fences, and serving the queue of a held lock.
import type { Mutant } from './mutant.ts'

export const sharedModeMutants: readonly Mutant[] = [
  {
    name: 'readers overtake a waiting writer',
    breaks: 'L2',
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'lock.queue.length > overtakenMax || nextInQueue(state, lock) !== undefined',
        put: 'false',
      },
    ],
  },
  {
    name: 'a writer gets a lock that others share',
    breaks: 'S1',
    edits: [
      { file: 'src/lockfsm/rules/holders.ts', find: 'if (mode !== theirs.mode)\n        return false;', put: '' },
    ],
  },
  {
    name: 'a semaphore grants one permit too many',
    breaks: 'S1',
    edits: [
      {
        file: 'src/lockfsm/rules/holders.ts',
        find: 'group.permits + permits <= limit',
        put: 'group.permits < limit',
      },
    ],
  },
  {
    name: 'every reader has a fence of its own',
    breaks: 'H44',
    edits: [{ file: 'src/lockfsm/rules/holders.ts', find: 'if (fence !== null)\n        return fence;', put: '' }],
  },
  {
    name: 'the number after a fence is a token',
    breaks: 'H44',
    edits: [
      { file: 'src/lockfsm/rules/holders.ts', find: 'takeToken(state);\n    return first;', put: 'return first;' },
    ],
  },
  {
    name: 'a downgrade uses the exclusive token as the fence',
    breaks: 'H45',
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: 'const fence = fenceFor(state, grant.lock);',
        put: 'const fence = token;',
      },
    ],
  },
  {
    name: 'the queue is not served after a downgrade',
    breaks: 'H42, H45',
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: "'changed', grant);\n        serve(step, grant.lock);",
        put: "'changed', grant);",
      },
    ],
  },
  {
    name: 'the queue of a shared lock is served only when it is free',
    breaks: 'H42',
    edits: [
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: 'while (lock.holder === null)',
        put: 'while (lock.holder === null && lock.group === null)',
      },
    ],
  },
  {
    name: 'one entry grants a shared lock to all waiters',
    breaks: 'H43',
    edits: [{ file: 'src/lockfsm/rules/old-versions.ts', find: 'step.joinsLeft -= 1;', put: '' }],
  },
  {
    name: 'shared waiters deferred by the work limit are not scheduled',
    breaks: 'H43',
    edits: [
      {
        file: 'src/lockfsm/rules/expiry.ts',
        find: 'if (hasBacklog(state) || nextEviction(state) !== null)\n        return earlier(due, state.time);',
        put: '',
      },
    ],
  },
  {
    name: 'a loaded state has forgotten the fences',
    breaks: 'H44, H25',
    edits: [
      {
        file: 'src/lockfsm/checkpoint/load.ts',
        find: 'storedOptions(record),',
        put: 'storedOptions({ ...record, fence: record.token }),',
      },
    ],
  },
  {
    name: 'permits of different limits are mixed',
    breaks: 'S1',
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'otherLimit !== null && otherLimit !== options.limit',
        put: 'false',
      },
    ],
  },
]
