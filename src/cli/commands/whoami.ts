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
    .summary('show the current identity and its permissions')
    .description(
      'Show the identity of the access key in HOLDFAST_KEY or HOLDFAST_KEY_FILE, with its permissions and quota.',
    )
  withConnection(command).action(async (flags: ConnectionFlags) => {
    await using store = openConnection(flags)
    const caller = await store.operations.get('/v1/access')
    if (!isCallerView(caller))
      throw new Failure('unreachable', 'the response did not come from a Holdfast node. Check --endpoints')
    new Output(flags).result(caller, () => linesOf(caller).map(printable))
  })
}

function linesOf({ mode, identity, rights, limit, used }: Checked<typeof isCallerView>): readonly string[] {
  if (mode === 'open') return ['anonymous: access control is disabled on this node, so all requests are allowed']
  const who =
    identity === null
      ? 'anonymous: no access key was provided'
      : `${identity}, using ${used} of ${limit} sessions, locks and waiting requests`
  if (mode === 'report')
    return [who, 'all requests are allowed: the node runs with --access report and only logs denials']
  return [
    who,
    ...permissionNames
      .filter((right) => rights[right].length > 0)
      .map((right) => `may ${right} ${rights[right].join(' ')}`),
  ]
}
