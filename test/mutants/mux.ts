// Mutants of both ends of the multiplexed connection. The simulator has a separate mode for them.
import type { Mutant } from './mutant.ts'

const atClient = 'src/client/calls/mux-connection.ts'

export const muxMutants: readonly Mutant[] = [
  {
    name: 'a response goes to the oldest pending call',
    breaks: 'S1, S4',
    edits: [
      {
        file: atClient,
        find: 'const call = this.#take(id);\n        // The call',
        put: 'const call = this.#take([...this.#pending.keys()][0]);\n        // The call',
      },
    ],
    tests: ['sim/calls/seeds'],
  },
  {
    name: 'an abandoned call is reported as not executed',
    breaks: 'H14',
    edits: [{ file: atClient, find: '{ mayBeDone: isSent }', put: '{ mayBeDone: false }' }],
    tests: ['sim/calls/seeds'],
  },
  {
    name: 'calls do not end with their connection',
    breaks: 'L3',
    edits: [{ file: atClient, find: 'for (const id of this.#pending.keys()) {', put: 'for (const id of []) {' }],
    tests: ['sim/calls/seeds'],
  },
  {
    name: 'a line that arrives in several chunks loses its beginning',
    breaks: 'S4',
    edits: [{ file: 'src/base/line-reader.ts', find: 'this.#partialBytes === 0 ? complete', put: 'true ? complete' }],
    tests: ['sim/calls/seeds'],
  },
]
