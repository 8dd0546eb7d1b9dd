// The answer to a command whose outcome this node never saw, because a snapshot replaced the entry that held it (H19).
// Only an attempt that is still in the set of its request can be answered. Any other may have been granted and
// withdrawn, been refused, or never have arrived, and the records do not say which.
import { grantedAll, validForMs } from './answers.ts'
import type { Acquire, OpenSession, CommandId } from '../state/command.ts'
import type { Granted, Queued, SessionOpened } from '../state/outcome.ts'
import { isRequestOver, isSessionOver } from '../state/due.ts'
import { requestsOf } from '../state/state.ts'
import type { LockState } from '../state/state.ts'
import { grantedAttemptsOf } from '../state/granted-attempts.ts'
import { lostPlace } from './several.ts'

/**
 * Null if this attempt is in no set, or its grant or session has ended, even in part. `validForMs` is measured from now,
 * because this node has not seen the entry.
 */
export function outcomeAfterSnapshot(
  state: LockState,
  commandId: CommandId,
  command: Pick<Acquire, 'kind' | 'session' | 'requestId'> | Pick<OpenSession, 'kind' | 'requestId'>,
): Queued | Granted | SessionOpened | null {
  const isOurs = ({ node, epoch, number }: CommandId): boolean =>
    node === commandId.node && epoch === commandId.epoch && number === commandId.number
  if (command.kind === 'openSession') {
    const session = state.openings.get(command.requestId)
    if (session === undefined || isSessionOver(session, state.time) || !session.attempts.some(isOurs)) return null
    const { id, ttlMs, deadline } = session
    const validFor = validForMs({ deadline, carriedAt: state.time })
    return { kind: 'sessionOpened', session: id, ttlMs, validForMs: validFor, repeated: false }
  }
  const session = command.session === null ? null : state.sessions.get(command.session)
  const request = session === undefined ? undefined : requestsOf(state, session).get(command.requestId)
  if (request === undefined) return null
  if (request.attempts.some(isOurs)) return { kind: 'queued' }
  if (isRequestOver(request, state.time) || lostPlace(state, request) !== null) return null
  return grantedAttemptsOf(request).some(isOurs) ? grantedAll(state, request, state.time) : null
}
