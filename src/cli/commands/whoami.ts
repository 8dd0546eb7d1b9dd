// `holdfast whoami`: shows the identity that the caller authenticates as, its permissions and its usage.
import type { Command } from 'commander'
import type { Static } from 'typebox'
import { permissionNames } from '../../access/permissions.ts'
import {
  acceptingApiType,
  isBoolean,
  isCount,
  isString,
  listOf,
  orAbsent,
  orNull,
  shapeOf,
} from '../../client/internal.ts'
import type { Checked } from '../../client/internal.ts'
import type { CallerView } from '../../api/index.ts'
import { withCluster } from '../common/connection.ts'
import { withExamples } from '../common/flags.ts'
import { bytesText, printable } from '../output/table.ts'

const scopes = listOf(isString)
const isCallerView = acceptingApiType<Static<typeof CallerView>>()(
  shapeOf({
    mode: isString,
    identity: orNull(isString),
    rights: shapeOf({ read: scopes, hold: scopes, operate: scopes, administer: scopes }),
    limit: orNull(isCount),
    isLoaded: orAbsent(isBoolean),
    used: isCount,
    usage: orAbsent(listOf(shapeOf({ resource: isString, used: isCount, quota: orNull(isCount) }))),
  }),
)

export function addWhoami(program: Command): void {
  const command = withExamples(program.command('whoami'), 'holdfast whoami')
    .summary('show the current identity and its permissions')
    .description(
      'Show the identity of the access key in HOLDFAST_KEY or HOLDFAST_KEY_FILE, with its permissions, usage and quotas.',
    )
  withCluster(command, async (cluster) => {
    const caller = await cluster.get('/v1/access', { check: isCallerView })
    cluster.output.result(caller, () => linesOf(caller).map(printable))
  })
}

function linesOf(caller: Checked<typeof isCallerView>): readonly string[] {
  const { mode, identity, rights, limit, isLoaded = true, used, usage = [] } = caller
  if (mode === 'open') return ['anonymous: access control is disabled on this node, so all requests are allowed']
  const amount = isLoaded
    ? `using ${used} of ${limit} sessions, locks and waiting requests`
    : 'whose usage is unknown, because the node has not loaded its data yet'
  const who = identity === null ? 'anonymous: no access key was provided' : `${identity}, ${amount}`
  // The first line already shows the records.
  const shares = usage.filter(({ resource }) => resource !== 'records').map(usageLine)
  if (mode === 'report')
    return [who, 'all requests are allowed: the node runs with --access report and only logs denials', ...shares]
  return [
    who,
    ...permissionNames
      .filter((right) => rights[right].length > 0)
      .map((right) => `may ${right} ${rights[right].join(' ')}`),
    ...shares,
  ]
}

function usageLine({ resource, used, quota }: { resource: string; used: number; quota: number | null }): string {
  const amount = resource === 'memory' || resource === 'kept_runs' ? bytesText : String
  return `${resource}: ${amount(used)}${quota === null ? '' : ` of ${amount(quota)}`}`
}
