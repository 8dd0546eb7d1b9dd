// Mistakes on connections that carry many calls, at both ends. The simulator looks for them in worlds of their own.
import type { Mutant } from './mutant.ts'

const atClient = 'src/client/calls/calls-connection.ts'

export const callsMutants: readonly Mutant[] = [
  {
    name: 'an answer goes to the call that has waited longest',
    breaks: 'S1, S4',
    edits: [
      {
        file: atClient,
        find: 'const call = this.#take(id);\n        // We may',
        put: 'const call = this.#take([...this.#open.keys()][0]);\n        // We may',
      },
    ],
    tests: ['sim/calls/seeds'],
    faults: 'calls',
  },
  {
    name: 'a call that was given up counts as not done',
    breaks: 'H14',
    edits: [{ file: atClient, find: '{ mayBeDone: isSent }', put: '{ mayBeDone: false }' }],
    tests: ['sim/calls/seeds'],
    faults: 'calls',
  },
  {
    name: 'calls do not end with their connection',
    breaks: 'L3',
    edits: [{ file: atClient, find: 'for (const id of this.#open.keys()) {', put: 'for (const id of []) {' }],
    tests: ['sim/calls/seeds'],
    faults: 'calls',
  },
  {
    name: 'a line that comes in pieces loses its beginning',
    breaks: 'S4',
    edits: [{ file: 'src/base/lines.ts', find: 'this.#restBytes === 0 ? complete', put: 'true ? complete' }],
    tests: ['sim/calls/seeds'],
    faults: 'calls',
  },
]
