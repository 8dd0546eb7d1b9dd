// A sweep scans all waiters in the table, over as many entries as it needs. It removes the attempts of lost or
// restarted nodes, and the unattended waiters of identities that lost a permission. Both cases are too rare to justify
// an index. A new target restarts a sweep that is in progress.
import type { NodeId } from '../../base/ids.ts'
import { weightOf } from '../state/usage.ts'
import type { CommandId, EndWaits } from '../state/command.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import type { Sweep } from '../state/record-types.ts'
import { positionOf, waitsAfter } from '../state/waiter-index.ts'
import type { ApplyContext } from './work-budget.ts'
import { isLost, removeLostAttempts } from './attempts.ts'
import { endWait } from './end-request.ts'
import { isCanceledBySweep, serveAll } from './queue.ts'
import { awaitedLocks } from './multi-lock.ts'
import { scanCost, spend } from './work-budget.ts'

const newSweep: Sweep = { session: 0, sequence: 0, lostNodes: [], identities: [] }

/** Removes from all waiters the attempts that the node sent up to this command, because their clients are gone. */
export function removeNodeAttempts(step: ApplyContext, node: NodeId, { epoch, number }: Omit<CommandId, 'node'>): void {
  const { lostNodes, identities } = step.state.sweep ?? newSweep
  const last = { node, epoch, number }
  const merged = isLost(lostNodes, last) ? lostNodes : [...lostNodes.filter((lost) => lost.node !== node), last]
  step.state.sweep = { ...newSweep, lostNodes: merged, identities }
  continueSweep(step)
}

/** Cancels an identity's unattended waiters. They get no tombstone, so a client that is still permitted can requeue. */
export function endWaits(step: ApplyContext, { identity }: EndWaits): void {
  const { state } = step
  const { lostNodes, identities } = state.sweep ?? newSweep
  const others = identities.filter((each) => each.identity !== identity)
  state.sweep = { ...newSweep, lostNodes, identities: [...others, { identity, before: state.nextSequence }] }
  indexSweep(state)
  continueSweep(step)
}

export function continueSweep(step: ApplyContext): void {
  const { state } = step
  const { sweep } = state
  if (sweep === null || step.workLeft <= 0) return
  const found: Request[] = []
  let stoppedAt: Request | null = null
  for (const wait of waitsAfter(state, sweep)) {
    const isFound = isCanceledBySweep(state, wait) || wait.attempts.some((attempt) => isLost(sweep.lostNodes, attempt))
    if (isFound) found.push(wait)
    spend(step, isFound ? weightOf(wait) : scanCost)
    if (step.workLeft > 0) continue
    stoppedAt = wait
    break
  }
  const touched = new Set<Lock>()
  for (const wait of found.sort((a, b) => a.sequence - b.sequence)) {
    if (isCanceledBySweep(state, wait)) {
      endWait(step, wait, 'request_cancelled')
      for (const lock of awaitedLocks(state, wait)) touched.add(lock)
    } else removeLostAttempts(step, wait)
  }
  serveAll(step, touched)
  state.sweep = stoppedAt === null ? null : { ...sweep, ...positionOf(stoppedAt) }
  if (stoppedAt === null) indexSweep(state)
}

/** Call after the identities of the sweep have changed. */
export function indexSweep(state: LockState): void {
  state.sweptBefore = new Map(state.sweep?.identities.map(({ identity, before }) => [identity, before]))
}
