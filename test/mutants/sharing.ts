// Mistakes with locks that several hold: who is let in beside whom, fences, and queues of locks that are held.
import type { Mutant } from './mutant.ts'

export const sharingMutants: readonly Mutant[] = [
  {
    name: 'readers overtake a waiting writer',
    breaks: 'L2',
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'lock.queue.length === 0 && hasRoom(lock, terms)',
        put: 'hasRoom(lock, terms)',
      },
    ],
  },
  {
    name: 'a writer gets a lock that others share',
    breaks: 'S1',
    edits: [
      { file: 'src/lockfsm/rules/sharing.ts', find: 'if (mode !== theirs.mode)\n        return false;', put: '' },
    ],
  },
  {
    name: 'one permit too many is given',
    breaks: 'S1',
    edits: [
      {
        file: 'src/lockfsm/rules/sharing.ts',
        find: 'sharers.permits + permits <= limit',
        put: 'sharers.permits < limit',
      },
    ],
  },
  {
    name: 'every reader has a fence of its own',
    breaks: 'H44',
    edits: [{ file: 'src/lockfsm/rules/sharing.ts', find: 'if (fence !== null)\n        return fence;', put: '' }],
  },
  {
    name: 'the number after a fence is a token',
    breaks: 'H44',
    edits: [
      { file: 'src/lockfsm/rules/sharing.ts', find: 'takeToken(state);\n    return first;', put: 'return first;' },
    ],
  },
  {
    name: 'an exclusive holder lets others in with its own token as the fence',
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
    name: 'nobody looks at the queue after a downgrade',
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
        put: 'while (lock.holder === null && lock.sharers === null)',
      },
    ],
  },
  {
    name: 'an entry grants a shared lock to everybody who waits',
    breaks: 'H43',
    edits: [{ file: 'src/lockfsm/rules/queue.ts', find: 'step.joinsLeft -= 1;', put: '' }],
    unseen: 'the simulator never has a thousand readers in a line',
  },
  {
    name: 'those who did not get a shared lock for lack of room in an entry are not due',
    breaks: 'H43',
    edits: [
      {
        file: 'src/lockfsm/rules/expiry.ts',
        find: 'if (hasBacklog(state))\n        return earlier(due, state.time);',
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
        find: 'heldTerms(record),',
        put: 'heldTerms({ ...record, fence: record.token }),',
      },
    ],
  },
  {
    name: 'permits of different limits are mixed',
    breaks: 'S1',
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'otherLimit !== null && otherLimit !== terms.limit',
        put: 'false',
      },
    ],
  },
]
