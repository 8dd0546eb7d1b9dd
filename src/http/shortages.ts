// Which node is short of disk space or memory, in words for those whom it refuses.
import type { NodeId } from '../base/ids.ts'
import { shortageCodes } from '../node/calls/admission.ts'
import type { Shortage } from '../base/enums.ts'
import type { ServedNode } from '../service/backend.ts'
import type { ProblemDetails } from './problem.ts'

const lacking: Readonly<Record<Shortage, string>> = { disk: 'disk space', memory: 'memory' }

/** Of another member: what it has last announced. */
export function shortageOf({ setup, space, replica }: ServedNode, member: NodeId): Shortage | null {
  return member === setup.self ? space.shortage : (replica?.lock.epochs.get(member)?.shortage ?? null)
}

/** What a client of this node is told because of `member`; null if that is short of nothing. */
export function shortageProblem(node: ServedNode, member: NodeId | null): ProblemDetails | null {
  const shortage = member === null ? null : shortageOf(node, member)
  if (shortage === null) return null
  const who = member === node.replica?.leader ? `the leader, ${member},` : `node ${member}`
  return { code: shortageCodes[shortage], detail: `${who} is short of ${lacking[shortage]}` }
}

/** Why this node or the leader has refused a call with this code. */
export function whyRefused(node: ServedNode, code: 'disk_low' | 'overloaded'): string {
  const { self } = node.setup
  const leader = node.replica?.leader ?? null
  const known = shortageProblem(node, self) ?? shortageProblem(node, leader)
  if (known?.code === code) return known.detail
  // A leader's refusal can come before its announcement.
  if (code === 'disk_low') return `the leader${leader === null ? '' : `, ${leader},`} is short of disk space`
  return `too many calls are in progress at ${self}${leader === null || leader === self ? '' : ` or at the leader, ${leader}`}`
}
