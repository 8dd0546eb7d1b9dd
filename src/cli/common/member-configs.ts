// Collects the state of each member's configuration for `holdfast status`, and finds errors and differences in it.
import { accessSettings } from '../../base/config-source.ts'
import type { ConfigSourceError, SharedSetting } from '../../base/config-source.ts'
import { isString, listOf, orAbsent, shapeOf } from '../../client/internal.ts'
import type { Environment } from '../../client/internal.ts'
import { probe } from './probe.ts'
import { groupByMessage } from '../output/node-status.ts'
import type { NodeStatus } from '../output/node-status.ts'
import { printable } from '../output/table.ts'

export interface MemberConfig {
  readonly id: string
  readonly configErrors?: readonly ConfigSourceError[] | undefined
  readonly sharedSettings?: readonly SharedSetting[] | undefined
}

const hasMemberConfigs = shapeOf({
  members: listOf(
    shapeOf({
      id: isString,
      configErrors: orAbsent(listOf(shapeOf({ source: isString, detail: isString }))),
      sharedSettings: orAbsent(listOf(shapeOf({ setting: isString, value: isString }))),
    }),
  ),
})

/**
 * Asks one node about all members, because its peer links also reach those that this process cannot reach or that deny
 * its key. The nodes' own views cover the members that this node is not connected to.
 */
export async function readMemberConfigs(
  environment: Environment,
  nodes: readonly NodeStatus[],
  timeoutMs: number,
): Promise<readonly MemberConfig[]> {
  const answered = nodes.filter((node) => node.kind === 'answered')
  const asked = answered.find(({ view }) => view.leader !== null) ?? answered[0]
  if (asked === undefined) return []
  const response = await probe(environment, { endpoint: asked.url, path: '/v1/cluster?details=true', timeoutMs }).catch(
    () => null,
  )
  const body = response?.body
  const configs = new Map<string, MemberConfig>(
    hasMemberConfigs(body) ? body.members.map((each) => [each.id, each]) : [],
  )
  for (const { view } of answered) {
    const reported = configs.get(view.self)?.sharedSettings ?? []
    const sharedSettings = reported.length > 0 ? reported : accessSettings(view.access)
    configs.set(view.self, { id: view.self, configErrors: view.configErrors, sharedSettings })
  }
  return [...configs.values()]
}

export function configErrorRemarks(configs: readonly MemberConfig[]): readonly string[] {
  return configs.flatMap(({ id, configErrors = [] }) =>
    configErrors.map(({ source, detail }) => printable(`${id}: ${source} failed to reload: ${detail}`)),
  )
}

const subjects = new Map([
  ['access_file', 'the access files'],
  ['access_mode', 'the --access modes'],
])

/** Returns one remark for each setting that has several values. Members that do not report a setting are left out. */
export function differenceRemarks(configs: readonly MemberConfig[]): readonly string[] {
  const all = configs.flatMap(({ id, sharedSettings = [] }) => sharedSettings.map((each) => ({ id, ...each })))
  return [...new Set(all.map(({ setting }) => setting))].flatMap((name) => {
    const values = groupByMessage(all.filter(({ setting }) => setting === name).map(({ id, value }) => [id, value]))
    const subject = subjects.get(name) ?? `the values of ${name}`
    return values.length > 1 ? [printable(`${subject} differ (${values.join('; ')})`)] : []
  })
}

/**
 * Whether the members differ only as they do while access control is being enabled: some have `--access report`, and
 * the others are either all still open or all enforcing the same file.
 */
export function isAccessMigration(configs: readonly MemberConfig[]): boolean {
  const modes = new Set(configs.map(accessModeOf))
  if (!modes.has('report') || modes.has('open') === modes.has('require')) return false
  const files = configs
    .filter((config) => accessModeOf(config) !== 'open')
    .map(({ id, sharedSettings }) => ({
      id,
      sharedSettings: sharedSettings?.filter(({ setting }) => setting !== 'access_mode'),
    }))
  return differenceRemarks(files).length === 0
}

function accessModeOf({ sharedSettings }: MemberConfig): string | undefined {
  return sharedSettings?.find(({ setting }) => setting === 'access_mode')?.value
}
