import { grantResult, validForMs } from './answers.ts'
import type { Acquire, OpenSession, CommandId } from '../state/command.ts'
import type { GrantResult, QueuedResult, SessionOpened } from '../state/outcome.ts'
import { hasRequestEnded, hasSessionEnded } from '../state/due.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState } from '../state/state.ts'
import { grantedAttemptsOf } from '../state/granted-attempts.ts'
import { lostPartIndex } from './several.ts'

/**
 * Reconstructs the result of a command whose log entry this node skipped by installing a snapshot (H19). This works
 * only while the request or session still lists the attempt. Otherwise the records do not say whether it was withdrawn,
 * was rejected or never arrived, and the result is null. It is also null if the session or any part of the grant has
 * ended. `validForMs` is measured from now, because the entry's time is unknown.
 */
export function outcomeAfterSnapshot(
  state: LockState,
  commandId: CommandId,
  command: Pick<Acquire, 'kind' | 'session' | 'requestId'> | Pick<OpenSession, 'kind' | 'requestId'>,
): QueuedResult | GrantResult | SessionOpened | null {
  const isOurs = ({ node, epoch, number }: CommandId): boolean =>
    node === commandId.node && epoch === commandId.epoch && number === commandId.number
  if (command.kind === 'openSession') {
    const session = state.openings.get(command.requestId)
    if (session === undefined || hasSessionEnded(session, state.time) || !session.attempts.some(isOurs)) return null
    const { id, ttlMs, deadline } = session
    const validFor = validForMs({ deadline, carriedAt: state.time })
    return { kind: 'sessionOpened', session: id, ttlMs, validForMs: validFor, repeated: false }
  }
  const session = command.session === null ? null : state.sessions.get(command.session)
  const request = session === undefined ? undefined : requestsOf(state, session).get(command.requestId)
  if (request === undefined) return null
  if (request.attempts.some(isOurs)) return { kind: 'queued' }
  if (hasRequestEnded(request, state.time) || lostPartIndex(state, request) !== null) return null
  return grantedAttemptsOf(request).some(isOurs) ? grantResult(state, request, state.time) : null
}
