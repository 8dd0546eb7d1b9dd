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
        find: 'function ownerOfNamedRequest(state, named) {',
        put: 'function ownerOfNamedRequest(state, named) { return null;',
      },
    ],
  },
  {
    name: 'any identity can close a session',
    ...common,
    edits: [
      {
        file: 'src/lockfsm/rules/ownership.ts',
        find: 'const session = state.sessions.get(named.session);',
        put: 'const session = undefined;',
      },
    ],
  },
  {
    name: 'a loaded request has forgotten its owner',
    ...common,
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: ', record.identity)', put: ', null)' }],
  },
]
