// Mutants of the memory limit, and of leadership transfer when the leader is low on resources.
import type { Mutant } from './mutant.ts'

export const capacityMutants: readonly Mutant[] = [
  {
    name: 'the member with the most memory sets the limit',
    breaks: 'the memory limit',
    tests: ['lockfsm/rules/memory-limit'],
    edits: [
      { file: 'src/lockfsm/rules/memory-limit.ts', find: 'Math.min(...announced)', put: 'Math.max(...announced)' },
    ],
  },
  {
    name: 'loaded sessions do not count towards the memory limit',
    breaks: 'H25',
    tests: ['lockfsm/rules/memory-limit'],
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'addUsage(state, session)', put: '' }],
  },
  {
    name: 'a loaded table has no memory limit',
    breaks: 'H25',
    tests: ['lockfsm/rules/memory-limit'],
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'state.memoryLimit = minAnnouncedMemory(state)', put: '' }],
  },
  {
    name: 'a departed machine still sets the memory limit',
    breaks: 'the memory limit',
    tests: ['lockfsm/rules/memory-limit'],
    edits: [{ file: 'src/lockfsm/rules/admission.ts', find: 'commandId.number === 0', put: 'false' }],
  },
  {
    name: 'cluster time stops in a table at its memory limit',
    breaks: 'the memory limit',
    tests: ['lockfsm/rules/memory-limit'],
    edits: [{ file: 'src/lockfsm/rules/expiry.ts', find: '?? nextMemoryRelease(state)', put: '?? null' }],
  },
  {
    name: 'a leader low on resources transfers to a member that is also low',
    breaks: 'L3',
    tests: ['sim/histories/disk-space'],
    edits: [
      {
        file: 'src/node/health/fitness.ts',
        find: ' && best.hasSpace',
        put: '',
      },
    ],
  },
  {
    name: 'a leader low on resources transfers to a member whose disk hangs',
    breaks: 'L3',
    tests: ['sim/histories/disk-space'],
    edits: [{ file: 'src/node/health/fitness.ts', find: ' && best.hasCommitted', put: '' }],
  },
]
