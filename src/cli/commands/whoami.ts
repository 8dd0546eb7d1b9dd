// `holdfast whoami`: shows the identity that the caller authenticates as, and its permissions.
import type { Command } from 'commander'
import type { Static } from 'typebox'
import { permissionNames } from '../../access/permissions.ts'
import { acceptingApiType, isCount, isString, listOf, orNull, shapeOf } from '../../client/internal.ts'
import type { Checked } from '../../client/internal.ts'
import type { CallerView } from '../../api/index.ts'
import { openConnection } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'

const scopes = listOf(isString)
const isCallerView = acceptingApiType<Static<typeof CallerView>>()(
  shapeOf({
    mode: isString,
    identity: orNull(isString),
    rights: shapeOf({ read: scopes, hold: scopes, operate: scopes, administer: scopes }),
    limit: orNull(isCount),
    used: isCount,
  }),
)

export function addWhoami(program: Command): void {
  const command = withExamples(program.command('whoami'), 'holdfast whoami')
    .summary('shows whose the key is, and what it may do')
    .description(
      'Shows the identity that the key in HOLDFAST_KEY or HOLDFAST_KEY_FILE proves, its rights and its limit.',
    )
  withConnection(command).action(async (flags: ConnectionFlags) => {
    await using store = openConnection(flags)
    const caller = await store.operations.get('/v1/access')
    if (!isCallerView(caller)) throw new Failure('unreachable', 'the answer did not come from Holdfast')
    new Output(flags).result(caller, () => linesOf(caller).map(printable))
  })
}

function linesOf({ mode, identity, rights, limit, used }: Checked<typeof isCallerView>): readonly string[] {
  if (mode === 'open') return ['anybody: the node has no access file, and everybody may do everything']
  const who =
    identity === null
      ? 'nobody: no key was given'
      : `${identity}, with ${used} of at most ${limit} sessions, locks and waiting requests`
  if (mode === 'report') return [who, 'may do everything: the node only reports who would be refused']
  return [
    who,
    ...permissionNames
      .filter((right) => rights[right].length > 0)
      .map((right) => `may ${right} ${rights[right].join(' ')}`),
  ]
}
