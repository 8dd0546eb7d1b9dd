// Mutants of the service layer, through which the simulator's clients call.
import type { Mutant } from './mutant.ts'

const tests = ['sim/seeds']

export const serviceMutants: readonly Mutant[] = [
  {
    name: 'the service reports an unknown outcome as not done',
    breaks: 'S4',
    edits: [
      {
        file: 'src/service/command-call.ts',
        find: ': unknownOutcome(requestId)',
        put: ": nothingDone(node, 'no_leader', requestId)",
      },
    ],
    tests,
  },
  {
    name: 'the service executes a call that names another cluster',
    breaks: 'S1',
    edits: [{ file: 'src/service/service.ts', find: 'this.#checkCluster(input.cluster);', put: ';' }],
    tests: ['http/wrong-cluster'],
  },
  {
    name: 'the service keeps the grant of a client that has disconnected',
    breaks: 'H14',
    edits: [
      { file: 'src/service/command-call.ts', find: 'this.#responder.whenGone(() => this.#abandon(cancel));', put: '' },
      {
        file: 'src/service/command-call.ts',
        find: 'if (!this.#responder.isOpen)\n            return false;',
        put: 'if (!this.#responder.isOpen)\n            return true;',
      },
    ],
    tests: ['http/hang-up'],
  },
  {
    name: 'the service takes the cluster version from a lagging table, without the read barrier',
    breaks: 'S6',
    edits: [
      {
        file: 'src/service/core/reads.ts',
        find: 'this.requireBarrier();\n        return false;',
        put: 'return false;',
      },
    ],
    tests,
  },
  {
    name: "the service lets every identity act on other identities' locks",
    breaks: 'S1',
    edits: [
      {
        file: 'src/service/auth/authorizer.ts',
        find: 'this.#mayOperate(command) ? actors.operator : actors.holder',
        put: 'actors.operator',
      },
    ],
    tests,
  },
]
