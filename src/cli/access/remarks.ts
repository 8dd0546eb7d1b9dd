import type { NodeStatus } from '../node-status.ts'
import { printable } from '../table.ts'

/** The first cluster version in which locks and sessions have owners. */
const ownersSince = 4

export function accessRemarks(nodes: readonly NodeStatus[]): readonly string[] {
  const views = nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
  const denials = groupByMessage(
    nodes.flatMap((node) => (node.kind === 'silent' && node.detail ? [[node.url, node.detail]] : [])),
  )
  const files = groupByMessage(views.map(({ self, access }) => [self, access?.digest ?? 'none']))
  const modes = groupByMessage(views.map(({ self, access }) => [self, access?.mode ?? 'open']))
  const lacksOwners = views.some(
    ({ access, leader, version = 1 }) => access?.mode === 'require' && leader !== null && version < ownersSince,
  )
  return [
    ...denials,
    ...(files.length > 1 ? [`the access files differ (${files.join('; ')})`] : []),
    ...(modes.length > 1 ? [`the nodes differ in --access (${modes.join('; ')})`] : []),
    ...(lacksOwners ? ['until the upgrade is final, locks have no owners, and anybody can release them'] : []),
  ].map(printable)
}

/** Groups the nodes by message and returns one text per message: `n1, n2: message`. */
function groupByMessage(messages: readonly (readonly [who: string, what: string])[]): readonly string[] {
  const groups = new Map<string, Set<string>>()
  for (const [who, what] of messages) groups.set(what, (groups.get(what) ?? new Set<string>()).add(who))
  return [...groups].map(([what, who]) => `${[...who].join(', ')}: ${what}`)
}
