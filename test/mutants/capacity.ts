// Mistakes with the limit on memory, and with leaders that are short of something.
import type { Mutant } from './mutant.ts'

export const capacityMutants: readonly Mutant[] = [
  {
    name: 'the member with the most memory sets the limit',
    breaks: 'the memory limit',
    tests: ['lockfsm/rules/capacity'],
    edits: [{ file: 'src/lockfsm/rules/capacity.ts', find: 'Math.min(...announced)', put: 'Math.max(...announced)' }],
  },
  {
    name: 'loaded sessions do not count towards the memory limit',
    breaks: 'H25',
    tests: ['lockfsm/rules/capacity'],
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'state.livingBytes += bytesOf(session)', put: '' }],
  },
  {
    name: 'a loaded table has no memory limit',
    breaks: 'H25',
    tests: ['lockfsm/rules/capacity'],
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'state.memoryLimit = leastMemory(state)', put: '' }],
  },
  {
    name: 'a machine that is gone still sets the memory limit',
    breaks: 'the memory limit',
    tests: ['lockfsm/rules/capacity'],
    edits: [{ file: 'src/lockfsm/rules/admission.ts', find: 'commandId.number === 0', put: 'false' }],
  },
  {
    name: 'time stands still in a table whose memory is full',
    breaks: 'the memory limit',
    tests: ['lockfsm/rules/capacity'],
    edits: [{ file: 'src/lockfsm/rules/expiry.ts', find: '?? nextRelief(state)', put: '?? null' }],
  },
  {
    name: 'a leader that is short hands over to a member that is short, too',
    breaks: 'L3',
    tests: ['sim/histories/disk-space'],
    edits: [
      { file: 'src/node/commands/capacities.ts', find: ' && lock.epochs.get(member)?.shortage === null', put: '' },
    ],
  },
  {
    name: 'a leader that is short hands over to a disk that hangs',
    breaks: 'L3',
    tests: ['sim/histories/disk-space'],
    edits: [{ file: 'src/node/commands/capacities.ts', find: ' && voterMatchIndex >= commitIndex', put: '' }],
  },
]
