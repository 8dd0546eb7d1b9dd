// Mutants of pauses, and of the withholding of grants that they share with the quarantine.
import type { Mutant } from './mutant.ts'

const rules = ['lockfsm/rules/pauses']
const mutant = (name: string, file: string, find: string, put: string, tests = rules): Mutant => ({
  name,
  breaks: 'a pause',
  tests,
  edits: [{ file: `src/${file}.ts`, find, put }],
})

export const pauseMutants: readonly Mutant[] = [
  mutant('a checkpoint does not restore the pauses', 'lockfsm/checkpoint/load', 'record.pauses ?? []', '[]'),
  mutant(
    'a resume ends the quarantine of its scope',
    'lockfsm/rules/pauses',
    'state.pauses = pauses;',
    'state.pauses = pauses; state.quarantinedScopes = [];',
  ),
  mutant(
    'a resume ends the other pauses of its locks',
    'lockfsm/rules/pauses',
    'isSameScope(each, scope)',
    'overlaps(each, scope)',
  ),
  mutant(
    'a pause misses the multi-lock requests that already wait',
    'lockfsm/rules/withholding',
    'recountBusyLocks(state, lock)',
    'void lock',
  ),
  mutant('the backlog stays withheld after a resume', 'lockfsm/rules/withholding', 'indexGapHeads(state)', 'void 0'),
  mutant(
    'the backlog serves only the first lock between two pauses',
    'lockfsm/state/unserved',
    'deleteOrdered(state.gapHeads, lock)',
    'deleteOrdered(state.gapHeads, lock) && false',
  ),
  mutant(
    'every grant searches all paused scopes',
    'lockfsm/state/unserved',
    'return firstOrdered(hasWithheldScopes(state)',
    'indexGapHeads(state); return firstOrdered(hasWithheldScopes(state)',
    ['lockfsm/bounded-work'],
  ),
  mutant('the pause of an idle cluster never ends', 'lockfsm/rules/expiry', 'state.pauses[0]?.until ?? null', 'null'),
  mutant('a Redis script replaces a key during a pause', 'lockfsm/rules/keys', 'state.pauses.length === 0', 'true'),
  mutant(
    'an observer keeps the leader of a paused election',
    'client/watching/subscription',
    'await subscription.isHeld()',
    'true',
    ['testing/views-property'],
  ),
  mutant('a restore drops the pauses', 'node/membership/restore', 'pauses: pauseCommands(state)', 'pauses: []', [
    'node/membership/restore',
  ]),
  mutant(
    'a permission on one lock allows pausing a prefix',
    'service/auth/permissions',
    'permissions.onPrefix(',
    'permissions.on(',
    ['testing/pauses'],
  ),
]
