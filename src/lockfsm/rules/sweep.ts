// Two commands concern waits anywhere in the table: a lost or restarted node takes its attempts out of them, and an
// identity that lost a permission loses its unattended ones. Both are rare, so no index exists for them. A sweep visits
// all waits instead, over as many entries as it needs. A new target restarts the sweep that is under way.
import type { NodeId } from '../../base/ids.ts'
import { weightOf } from '../state/accounts.ts'
import type { CommandId, EndWaits } from '../state/command.ts'
import type { Lock, Request, Sweep } from '../state/state.ts'
import { positionOf, waitsAfter } from '../state/waits.ts'
import type { Step } from './answers.ts'
import { isLost, leaveLost } from './attempts.ts'
import { endWait } from './ending.ts'
import { serveAll } from './queue.ts'
import { awaitedBy } from './several.ts'
import { scanCost, spend } from './work.ts'

const newSweep: Sweep = { session: 0, sequence: 0, lostNodes: [], identities: [] }

/** No client waits for what the node sent up to that command: these attempts leave the requests that still wait. */
export function leaveOfNode(step: Step, node: NodeId, { epoch, number }: Omit<CommandId, 'node'>): void {
  const { lostNodes, identities } = step.state.sweep ?? newSweep
  const last = { node, epoch, number }
  const merged = isLost(lostNodes, last) ? lostNodes : [...lostNodes.filter((lost) => lost.node !== node), last]
  step.state.sweep = { ...newSweep, lostNodes: merged, identities }
  continueSweep(step)
}

/** No tombstone is kept: a client that was between two calls, and still has the permission, joins the queue again. */
export function endWaits(step: Step, { identity }: EndWaits): void {
  const { state } = step
  const { lostNodes, identities } = state.sweep ?? newSweep
  const others = identities.filter((each) => each.identity !== identity)
  state.sweep = { ...newSweep, lostNodes, identities: [...others, { identity, before: state.nextSequence }] }
  continueSweep(step)
}

export function continueSweep(step: Step): void {
  const { state } = step
  const { sweep } = state
  if (sweep === null || step.workLeft <= 0) return
  const before = new Map<string | null, number>(sweep.identities.map((each) => [each.identity, each.before]))
  const isEnded = ({ attempts, sequence, terms }: Request): boolean =>
    attempts.length === 0 && sequence < (before.get(terms.identity) ?? 0)
  const found: Request[] = []
  let stoppedAt: Request | null = null
  for (const wait of waitsAfter(state, sweep)) {
    const isFound = isEnded(wait) || wait.attempts.some((attempt) => isLost(sweep.lostNodes, attempt))
    if (isFound) found.push(wait)
    spend(step, isFound ? weightOf(wait) : scanCost)
    if (step.workLeft > 0) continue
    stoppedAt = wait
    break
  }
  const touched = new Set<Lock>()
  for (const wait of found.sort((a, b) => a.sequence - b.sequence)) {
    if (isEnded(wait)) {
      endWait(step, wait, 'request_cancelled')
      for (const lock of awaitedBy(state, wait)) touched.add(lock)
    } else leaveLost(step, wait)
  }
  serveAll(step, touched)
  state.sweep = stoppedAt === null ? null : { ...sweep, ...positionOf(stoppedAt) }
}
