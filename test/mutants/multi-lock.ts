// Mutants of multi-lock requests.
import type { Mutant } from './mutant.ts'

export const multiLockMutants: readonly Mutant[] = [
  {
    name: 'a multi-lock is granted when only its first lock is free',
    breaks: 'S1',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: '? firstBusyOtherLock(state, options) :', put: '? null :' }],
  },
  {
    name: 'a multi-lock waiter is granted when any one lock is free',
    breaks: 'S1',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [
      {
        file: 'src/lockfsm/rules/multi-lock.ts',
        find: 'wait.busy += sequence < now ? -1 : 1;',
        put: 'wait.busy = sequence < now ? 0 : 1;',
      },
    ],
  },
  {
    name: 'a multi-lock waiter reserves the locks that are free',
    breaks: 'H55',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'return isCompatible(lock, options) &&',
        put: 'return isCompatible(lock, options) && !state.multiLockWaits.byLock.has(lock) &&',
      },
    ],
  },
  {
    name: 'a multi-lock waiter overtakes earlier waiters',
    breaks: 'L2',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/multi-lock.ts', find: '(queue.at(0)?.sequence ?? Infinity)', put: 'Infinity' }],
  },
  {
    name: 'a multi-lock waiter is not tried while the queue has waiters',
    breaks: 'L2',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: 'nextMultiLockWaiter(state, lock) ?? nextInQueue(state, lock)',
        put: 'lock.queue.at(0) ?? nextMultiLockWaiter(state, lock) ?? undefined',
      },
    ],
  },
  {
    name: 'a multi-lock is granted alongside shared holders',
    breaks: 'S1',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/multi-lock.ts', find: ' && group === null', put: '' }],
  },
  {
    name: 'a timed-out multi-lock waiter leaks its lock records',
    breaks: 'bounded memory',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/expiry.ts', find: 'awaitedLocks(state, due)', put: '[due.lock]' }],
  },
  {
    name: 'a retried multi-lock request gets only some of its locks',
    breaks: 'H56',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'partial !== null', put: 'false' }],
  },
  {
    name: 'a late multi-lock retry waits for its own remaining locks',
    breaks: 'H56',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [
      { file: 'src/lockfsm/rules/requests.ts', find: 'orphanedPartRejection(state, session, command) ?? ', put: '' },
    ],
  },
  {
    name: 'a DELETE does not release the remaining locks of a multi-lock',
    breaks: 'H56',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'left.length > 0', put: 'false' }],
  },
  {
    name: 'a multi-lock retry keeps only the first lock',
    breaks: 'S5 H10',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'addAttempt(state, part, attempt)',
        put: 'part === request && addAttempt(state, part, attempt)',
      },
    ],
  },
  {
    name: 'only the first lock of an undelivered multi-lock is reclaimed',
    breaks: 'H13',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'partsOf(state, session, withdrawn.requestId)',
        put: 'partsOf(state, session, withdrawn.requestId).slice(0, 1)',
      },
    ],
  },
  {
    name: 'locks that are released together are served one by one',
    breaks: 'L2',
    tests: ['lockfsm/rules/multi-lock'],
    edits: [{ file: 'src/lockfsm/rules/grants.ts', find: 'touched.add(grant.lock)', put: 'serve(step, grant.lock)' }],
  },
  {
    name: 'a multi-lock reports the longest lease of its locks',
    breaks: 'S5',
    tests: ['http/routes/several'],
    edits: [{ file: 'src/service/operations/locks.ts', find: 'Math.min(', put: 'Math.max(' }],
  },
  {
    name: 'the client requests a multi-lock again without releasing its remaining locks',
    breaks: 'H56',
    tests: ['client/locks/lost-responses'],
    edits: [
      { file: 'src/client/calls/acquisition.ts', find: 'if (this.#request.others !== undefined)', put: 'if (false)' },
    ],
  },
]
