import { textBytes } from '../memory/costs.ts'
import { changeRequest } from '../state/changes.ts'
import type { Proclaim } from '../state/command.ts'
import { bytesOf } from '../state/footprint.ts'
import type { Result } from '../state/outcome.ts'
import { refused } from './answers.ts'
import type { Step } from './work.ts'
import { memoryQuota } from './capacity.ts'
import { announceHolder } from './events.ts'
import { heldBy, stale } from './grants.ts'
import { isRest } from './sharing.ts'

/**
 * Replaces a holder's metadata, for example to publish an elected leader's address. A command that was delayed for
 * minutes must not undo a later one (H59), so each change has a revision and only a higher one takes effect.
 */
export function proclaim(step: Step, command: Proclaim): Result {
  const { state } = step
  const { lock, token, metadata } = command
  const grant = heldBy(step, lock, token)
  if (grant === null || isRest(grant)) return stale(state, lock, token)
  const current = grant.terms.revision
  const revision = command.revision ?? current + 1
  const isRepeat = revision === current && metadata === grant.metadata
  if (isRepeat) return { kind: 'proclaimed', lock, token, revision }
  const isNewer = Number.isSafeInteger(revision) && revision > current
  if (!isNewer) return refused({ code: 'revision_stale', token, revision: current })
  const mayGrow = current === 0 || textBytes(metadata) > textBytes(grant.metadata)
  const noRoom = mayGrow ? memoryQuota(state) : null
  if (noRoom !== null) return noRoom
  state.livingBytes -= bytesOf(grant)
  const change = changeRequest(state, grant)
  change.metadata = metadata
  change.terms = { ...grant.terms, revision }
  state.livingBytes += bytesOf(grant)
  announceHolder(state, 'changed', grant)
  return { kind: 'proclaimed', lock, token, revision }
}
