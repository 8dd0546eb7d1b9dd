// Mutants of the replicated identities.
import type { Mutant } from './mutant.ts'

const mutant = (name: string, file: string, find: string, put: string, test = 'service/identities'): Mutant => ({
  name,
  breaks: 'access control',
  tests: [test],
  edits: [{ file: `src/${file}.ts`, find, put }],
})
const [authorizer, editor] = ['service/auth/authorizer', 'service/auth/identity-editor']

export const identityMutants: readonly Mutant[] = [
  mutant(
    'a change of the identities overwrites a concurrent one',
    'lockfsm/rules/identities',
    'replaces === state.identities.revision',
    'true',
  ),
  mutant(
    'a checkpoint omits changed identities',
    'lockfsm/checkpoint/delta',
    ', ...identityChanges(state)',
    '',
    'lockfsm/rules/identities',
  ),
  mutant(
    'an unknown key is denied without a read barrier',
    authorizer,
    "result.kind !== 'wrong' || result.isUnknown !== true",
    'true',
  ),
  mutant('a missing permission is denied without a read barrier', authorizer, "denial.code === 'forbidden' ||", ''),
  mutant(
    'a node that was cut off trusts its identities forever',
    'service/auth/identity-sync',
    'this.#elapsedSince(this.#confirmedAt) < confirmedForMs',
    'this.#confirmedAt > -Infinity',
  ),
  mutant(
    'a Redis command skips the confirmation of the identities',
    'service/key-transaction',
    'backend.authorizer.mustConfirm(auth)',
    'false',
  ),
  mutant(
    'a reloaded access file replaces the replicated identities',
    'access/access',
    'this.#replicated === null ? this.#file :',
    "cause === 'file' ? this.#file :",
  ),
  mutant('a change of the identities is authorized only when it arrives', editor, 'auth?.strictDenial() ?? ', ''),
  mutant('a node replicates an access file that differs from the others', editor, 'others.length > 0', 'false'),
  mutant('an administrator can revoke the key in use', 'access/replicated-document', 'caller === null', 'true'),
  mutant(
    'a restarted node ends waits for an old revocation',
    'service/auth/reauthorizer',
    "cause === 'startup' ||",
    '',
  ),
  mutant(
    'a restarted node forgets the identities in its log',
    'node/stored-identities',
    'this.#provisional = logged',
    'this.#provisional = null',
    'service/stored-identities',
  ),
  mutant(
    'a node uses identities that are not on its disk',
    'node/stored-identities',
    '?? Infinity) <= durableIndex',
    '?? Infinity) < Infinity',
    'service/stored-identities',
  ),
  mutant(
    'a hung disk delays a revocation',
    authorizer,
    'return this.identities.isChanging(auth)',
    'return false',
    'service/stored-identities',
  ),
  mutant(
    'the consequences omit the identities of a changed issuer',
    'access/consequences',
    '...edited, ...usingIssuers',
    '...edited',
    'access/consequences',
  ),
  mutant(
    'a node takes its own lack of signing keys for an outage of the issuer',
    'service/auth/issuer-outages',
    '2 * voters.filter(lacks).length > voters.length',
    'true',
    'service/issuers',
  ),
  mutant(
    'a restore drops the identities',
    'node/membership/initial-log',
    'identities !== null)',
    'false)',
    'node/membership/restore',
  ),
]
