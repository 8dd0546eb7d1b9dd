// Mutants of the quotas per identity, and of the scope of request ids.
import type { Mutant } from './mutant.ts'

const quotas = {
  breaks: 'one identity cannot stop the others',
  tests: ['lockfsm/rules/quotas'],
}
const accounts = { breaks: 'H25', tests: ['lockfsm/rules/quotas'] }
const scope = { breaks: 'S4', tests: ['lockfsm/rules/request-scope'] }
const scopeFile = 'src/lockfsm/rules/request-scope.ts'

export const quotaMutants: readonly Mutant[] = [
  {
    name: 'quotas: no reserve is kept',
    ...quotas,
    edits: [{ file: 'src/base/quota.ts', find: '* 9) / 10', put: '* 10) / 10' }],
  },
  {
    name: 'quotas: a waiter moves to plain HTTP beyond its share of memory',
    ...quotas,
    edits: [
      { file: 'src/lockfsm/rules/requests.ts', find: '!mayKeepPlainCall(state, command, attempt)', put: 'false' },
    ],
  },
  {
    name: 'quotas: shares are enforced before cluster version 5',
    ...quotas,
    breaks: 'S7',
    edits: [{ file: 'src/lockfsm/rules/quotas.ts', find: ' || state.version < since.quotas', put: '' }],
  },
  {
    name: 'quotas: a job counts only after its first attempt has ended',
    ...accounts,
    edits: [
      { file: 'src/lockfsm/state/jobs.ts', find: 'countUser(state, job, request.options.identity, 1);', put: '' },
      { file: 'src/lockfsm/state/jobs.ts', find: 'countUser(state, job, request.options.identity, -1);', put: '' },
    ],
  },
  {
    name: 'quotas: a release is charged to no identity',
    ...quotas,
    edits: [
      {
        file: 'src/lockfsm/rules/end-request.ts',
        find: 'chargeTombstone(state, grant.options.identity, lock);',
        put: '',
      },
    ],
  },
  {
    name: 'quotas: a revoked key makes tombstones',
    ...quotas,
    edits: [{ file: 'src/lockfsm/rules/requests.ts', find: 'by?.limit === 0', put: 'false' }],
  },
  {
    name: 'quotas: a loaded table has forgotten who caused its tombstones',
    ...accounts,
    edits: [{ file: 'src/lockfsm/checkpoint/load.ts', find: 'record.tombstoneCharges ?? []', put: '[]' }],
  },
  {
    name: 'quotas: an idle table never returns a share of tombstones',
    ...quotas,
    edits: [{ file: 'src/lockfsm/rules/expiry.ts', find: ' ?? nextShareRelease(state)', put: '' }],
  },
  {
    name: 'quotas: one identity may fill the flow control window',
    ...quotas,
    tests: ['node/commands/command-outbox'],
    edits: [
      { file: 'src/node/commands/command-outbox.ts', find: 'const own = by === undefined', put: 'const own = true' },
    ],
  },
  {
    name: 'request scope: a retry does not fall back to an unscoped record',
    ...scope,
    edits: [
      { file: scopeFile, find: 'const unscoped = findRecord(state, named, requestId);', put: 'const unscoped = null;' },
    ],
  },
  {
    name: "request scope: another identity's unscoped tombstone hides a scoped request",
    ...scope,
    edits: [{ file: scopeFile, find: ' && findRecord(state, named, scoped) === null', put: '' }],
  },
  {
    name: 'request scope: a withdrawal names the unscoped request id',
    breaks: 'H14',
    tests: ['service/tenants'],
    edits: [{ file: 'src/node/calls/calls.ts', find: 'this.#deps.storedRequestId(command)', put: 'command.requestId' }],
  },
]
