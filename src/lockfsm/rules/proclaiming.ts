import { textBytes } from '../memory/costs.ts'
import { changeRequest } from '../state/changes.ts'
import type { Proclaim } from '../state/command.ts'
import { bytesOf } from '../state/footprint.ts'
import type { Result } from '../state/outcome.ts'
import { rejected } from './answers.ts'
import type { ApplyContext } from './work.ts'
import { checkMemoryQuota } from './capacity.ts'
import { emitHolderEvent } from './events.ts'
import { findLiveGrant, staleTokenRejection } from './grants.ts'
import { isCooldown } from './sharing.ts'

/**
 * Replaces a holder's metadata, for example to publish an elected leader's address. A command that was delayed for
 * minutes must not undo a later one (H59), so each change has a revision and only a higher one takes effect.
 */
export function proclaim(step: ApplyContext, command: Proclaim): Result {
  const { state } = step
  const { lock, token, metadata } = command
  const grant = findLiveGrant(step, lock, token)
  if (grant === null || isCooldown(grant)) return staleTokenRejection(state, lock, token)
  const current = grant.options.revision
  const revision = command.revision ?? current + 1
  const isRetry = revision === current && metadata === grant.metadata
  if (isRetry) return { kind: 'proclaimed', lock, token, revision }
  const isNewer = Number.isSafeInteger(revision) && revision > current
  if (!isNewer) return rejected({ code: 'revision_stale', token, revision: current })
  const mayGrow = current === 0 || textBytes(metadata) > textBytes(grant.metadata)
  const noRoom = mayGrow ? checkMemoryQuota(state) : null
  if (noRoom !== null) return noRoom
  state.liveBytes -= bytesOf(grant)
  const change = changeRequest(state, grant)
  change.metadata = metadata
  change.options = { ...grant.options, revision }
  state.liveBytes += bytesOf(grant)
  emitHolderEvent(state, 'changed', grant)
  return { kind: 'proclaimed', lock, token, revision }
}
