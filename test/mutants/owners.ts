// Mutants of the ownership checks on locks and sessions.
import type { Mutant } from './mutant.ts'

const common = { breaks: 'only the owner may release', tests: ['lockfsm/rules/ownership'] }

export const ownerMutants: readonly Mutant[] = [
  {
    name: 'any identity that knows a request ID can retry or cancel the request',
    ...common,
    edits: [
      {
        file: 'src/lockfsm/rules/ownership.ts',
        find: 'return ownerOfNamedRequest(state, command)',
        put: 'return null',
      },
    ],
  },
  {
    name: 'any identity can close a session',
    ...common,
    edits: [
      {
        file: 'src/lockfsm/rules/ownership.ts',
        find: 'ownerOfSessionToClose(state, state.sessions.get(command.session), actor)',
        put: 'null',
      },
    ],
  },
  {
    name: 'a loaded request has forgotten its owner',
    ...common,
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: ', record.identity)', put: ', null)' }],
  },
]
