// Mutants of the client's lease deadlines. The simulation of real clients finds them in its seeds about leases.
import type { Mutant } from './mutant.ts'

const atRenewer = 'src/client/renewal/state-machine.ts'
const inSimulation = { breaks: 'S5', tests: ['sim/calls/seeds'] } as const

export const leaseMutants: readonly Mutant[] = [
  {
    name: 'the client counts a renewal from its response instead of its request',
    edits: [
      {
        file: atRenewer,
        find: '{ from: renewal.sentAt, ms: facts.validForMs }',
        put: '{ from: now, ms: facts.validForMs }',
      },
      { file: atRenewer, find: "kind: 'renewed', sentAt: renewal.sentAt", put: "kind: 'renewed', sentAt: now" },
    ],
    ...inSimulation,
  },
  {
    name: 'the client does not count the time for which its machine was suspended',
    edits: [{ file: 'src/client/shared/clock.ts', find: 'sinceBoot > monotonic + uptimeStepMs ?', put: 'false ?' }],
    ...inSimulation,
  },
  {
    name: 'the client leaves it to the renewal thread to notice a deadline',
    edits: [{ file: 'src/client/renewal/lease-manager.ts', find: '() => this.#checkDeadlines()', put: '() => {}' }],
    ...inSimulation,
  },
  {
    name: 'the client leaves the deadline of a revoked lock to the renewal thread',
    edits: [
      {
        file: 'src/client/renewal/lease-manager.ts',
        find: '[...this.#held.keys(), ...this.#expiring.keys()]',
        put: 'this.#held.keys()',
      },
    ],
    ...inSimulation,
    tests: ['sim/calls/histories'],
  },
  {
    name: 'a client that was idle asks for a lease before its renewal thread runs',
    edits: [{ file: 'src/client/locks/acquire.ts', find: 'restart === null', put: 'true' }],
    ...inSimulation,
    tests: ['sim/calls/histories'],
  },
  {
    name: 'the renewal thread does not kill a blocked holder',
    edits: [{ file: 'src/client/renewal/renewer.ts', find: 'return this.#deps.kill();', put: 'return;' }],
    ...inSimulation,
  },
]
