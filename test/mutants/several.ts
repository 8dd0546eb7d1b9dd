// Mistakes with requests for several locks at once.
import type { Mutant } from './mutant.ts'

export const severalMutants: readonly Mutant[] = [
  {
    name: 'of several locks only the first has to be free',
    breaks: 'S1',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: '? busyOther(state, terms) :', put: '? null :' }],
  },
  {
    name: 'a wait for several locks is granted when one is free',
    breaks: 'S1',
    tests: ['lockfsm/rules/several'],
    edits: [
      {
        file: 'src/lockfsm/rules/several.ts',
        find: 'wait.busy += sequence < now ? -1 : 1;',
        put: 'wait.busy = sequence < now ? 0 : 1;',
      },
    ],
  },
  {
    name: 'a wait for several locks reserves those that are free',
    breaks: 'H55',
    tests: ['lockfsm/rules/several'],
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'lock.queue.length === 0 &&',
        put: 'lock.queue.length === 0 && !state.severalWaits.byLock.has(lock) &&',
      },
    ],
  },
  {
    name: 'a wait for several locks passes who came earlier',
    breaks: 'L2',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/several.ts', find: '(queue.at(0)?.sequence ?? Infinity)', put: 'Infinity' }],
  },
  {
    name: 'a wait for several locks is not tried while anybody is in a queue',
    breaks: 'L2',
    tests: ['lockfsm/rules/several'],
    edits: [
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: 'nextForSeveral(state, lock) ?? lock.queue.at(0)',
        put: 'lock.queue.at(0) ?? nextForSeveral(state, lock) ?? undefined',
      },
    ],
  },
  {
    name: 'several locks are granted beside readers',
    breaks: 'S1',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/several.ts', find: ' && sharers === null', put: '' }],
  },
  {
    name: 'a wait for several locks that timed out leaves their records behind',
    breaks: 'bounded memory',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/expiry.ts', find: 'awaitedBy(state, due)', put: '[due.lock]' }],
  },
  {
    name: 'a repeat is answered with some of its several locks',
    breaks: 'H56',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'partial !== null', put: 'false' }],
  },
  {
    name: 'a late repeat waits for what is left of its own several locks',
    breaks: 'H56',
    tests: ['lockfsm/rules/several'],
    edits: [
      { file: 'src/lockfsm/rules/requests.ts', find: 'refusedAsForgotten(state, session, command) ?? ', put: '' },
    ],
  },
  {
    name: 'a DELETE leaves what is left of several locks',
    breaks: 'H56',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'left.length > 0', put: 'false' }],
  },
  {
    name: 'a repeat keeps only the first of several locks',
    breaks: 'S5 H10',
    tests: ['lockfsm/rules/several'],
    edits: [
      {
        file: 'src/lockfsm/rules/requests.ts',
        find: 'join(state, part, attempt)',
        put: 'part === request && join(state, part, attempt)',
      },
    ],
  },
  {
    name: 'only the first of several locks is given back when nobody learned of them',
    breaks: 'H13',
    tests: ['lockfsm/rules/several'],
    edits: [
      {
        file: 'src/lockfsm/rules/attempts.ts',
        find: 'partsOf(state, session, withdrawn.requestId)',
        put: 'partsOf(state, session, withdrawn.requestId).slice(0, 1)',
      },
    ],
  },
  {
    name: 'of several locks that are released together each is served at once',
    breaks: 'L2',
    tests: ['lockfsm/rules/several'],
    edits: [{ file: 'src/lockfsm/rules/grants.ts', find: 'touched.add(grant.lock)', put: 'serve(step, grant.lock)' }],
  },
  {
    name: 'several locks are promised for as long as the one that ends last',
    breaks: 'S5',
    tests: ['http/routes/several'],
    unseen: 'its clients do not use HTTP',
    edits: [{ file: 'src/http/routes/several.ts', find: 'Math.min(', put: 'Math.max(' }],
  },
  {
    name: 'the client asks anew without giving back what is left of several locks',
    breaks: 'H56',
    tests: ['client/locks/lost-answers'],
    unseen: 'its clients do not use this part of ours',
    edits: [
      { file: 'src/client/calls/acquisition.ts', find: 'if (this.#asked.others !== undefined)', put: 'if (false)' },
    ],
  },
]
