// Mutants of Redis keys: of `changeLocks` in the lock table, and of the transactions that submit it.
import type { Mutant } from './mutant.ts'

const rules = 'src/lockfsm/rules/keys.ts'
const conditions = 'src/lockfsm/rules/key-conditions.ts'
const transaction = 'src/service/key-transaction.ts'
const inTable = { tests: ['lockfsm/rules/keys'] }
const inService = { tests: ['service/key-transaction'] }
const inPermissions = { tests: ['service/key-permissions'] }

export const keyMutants: readonly Mutant[] = [
  {
    name: 'a condition on a key ignores its token',
    breaks: 'S1',
    ...inTable,
    edits: [{ file: conditions, find: 'actual.token === expected.token && ', put: '' }],
  },
  {
    name: 'a condition on a key ignores its revision',
    breaks: 'S6',
    ...inTable,
    edits: [{ file: conditions, find: ' && actual.revision === expected.revision', put: '' }],
  },
  {
    name: 'a key that has expired can be extended during a backlog',
    breaks: 'H74',
    ...inTable,
    edits: [{ file: conditions, find: ' || hasRequestEnded(holder, time)', put: '' }],
  },
  {
    name: 'the lease of a key has no allowance for clock drift',
    breaks: 'H77',
    ...inTable,
    edits: [{ file: rules, find: 'return leaseForMs(ttlMs > 0', put: 'return (ttlMs > 0' }],
  },
  {
    name: 'the TTL of a key is capped at a day',
    breaks: 'H77',
    ...inService,
    edits: [{ file: rules, find: 'Math.min(ttlMs, keyTtlMaxMs)', put: 'Math.min(ttlMs, 86400000)' }],
  },
  {
    name: 'a key is reclaimed like a grant without attempts',
    breaks: 'H76',
    ...inService,
    edits: [{ file: rules, find: 'claimed: true', put: 'claimed: false' }],
  },
  {
    name: 'a revoked key is extended',
    breaks: 'a time guarantee',
    ...inTable,
    edits: [{ file: rules, find: 'key.options.revocation === null', put: 'true' }],
  },
  {
    name: 'a deleted key leaves its queue unserved',
    breaks: 'H81',
    ...inTable,
    edits: [{ file: rules, find: 'serveAll(step, freed)', put: '' }],
  },
  {
    name: 'a delayed command creates a key',
    breaks: 'H15',
    ...inTable,
    edits: [{ file: rules, find: 'isTooOld(state, command.submittedAt)', put: 'false' }],
  },
  {
    name: 'the TTL of a key is read at the time of an earlier entry',
    breaks: 'H75',
    ...inService,
    edits: [{ file: transaction, find: 'run.hasReadTime && !this.#hasFreshTime', put: 'false' }],
  },
  {
    name: 'a key transaction that writes nothing needs no read round',
    breaks: 'H78',
    ...inService,
    edits: [{ file: transaction, find: 'write === null && !this.#isFresh', put: 'false' }],
  },
  {
    name: 'a deletion of a key by name takes the key of the next holder',
    breaks: 'H79',
    ...inService,
    edits: [{ file: transaction, find: 'this.#deletable ??= steps', put: 'this.#deletable = null' }],
  },
  {
    name: 'a deletion of a key by name gives up after one conflict',
    breaks: 'H79',
    ...inService,
    edits: [
      { file: transaction, find: 'this.#isFresh && this.#request.deletesByName', put: 'this.#request.deletesByName' },
    ],
  },
  {
    name: 'a key transaction with an unknown outcome is reported as failed',
    breaks: 'H80',
    ...inService,
    edits: [
      { file: transaction, find: 'this.#finish(result, run.denial)', put: 'this.#reject(noLeader(backend.node))' },
    ],
  },
  {
    name: 'the keys that a transaction only reads are not authorized',
    breaks: 'permissions',
    ...inPermissions,
    edits: [
      {
        file: transaction,
        find: 'keyDenial(authorizer, caller, steps)',
        put: 'keyDenial(authorizer, caller, steps.filter(({ change }) => change !== null))',
      },
    ],
  },
  {
    name: "a reader sees the value of another identity's key",
    breaks: 'permissions',
    ...inPermissions,
    edits: [{ file: transaction, find: 'maySeeValue(auth, lock, owner)', put: 'true' }],
  },
]
