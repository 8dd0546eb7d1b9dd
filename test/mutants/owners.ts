// Mistakes with whose a lock or a session is.
import type { Mutant } from './mutant.ts'

const common = { breaks: 'who holds is who may release', tests: ['lockfsm/rules/owners'] }

export const ownerMutants: readonly Mutant[] = [
  {
    name: 'whoever knows the id of a request can repeat or cancel it',
    ...common,
    edits: [{ file: 'src/lockfsm/rules/owners.ts', find: 'return ownerOfNamed(state, command)', put: 'return null' }],
  },
  {
    name: 'anybody can close a session',
    ...common,
    edits: [
      {
        file: 'src/lockfsm/rules/owners.ts',
        find: 'ownerOfClosed(state, state.sessions.get(command.session), actor)',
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
