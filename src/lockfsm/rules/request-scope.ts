// Decides which record a request id refers to. Ids without a session are scoped by identity, so that two identities can
// use the same id, and neither can cancel the other's request in advance. All other rules see only the stored id.
//
// A record is unscoped if it was made before cluster version 5, without an identity, or through a node that did not
// enforce permissions. A lookup falls back to such a record, or a retry across one of these changes would take effect
// twice.
import type { RequestId } from '../../base/ids.ts'
import { findOpeningTombstone, findRequestTombstone } from '../dedup/tombstones.ts'
import type { Acquire, CancelRequest, Command, OpenSession, WithActor } from '../state/command.ts'
import { scopedRequestId } from '../state/request-ids.ts'
import type { LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import { multiLockLimits, partId } from './multi-lock.ts'

/** The part of a command that names a request or the opening of a session. */
export type NamedRequest = WithActor &
  (Pick<Acquire, 'kind' | 'session' | 'requestId' | 'others'> | Pick<OpenSession, 'kind' | 'requestId'> | CancelRequest)

/** Returns the command with its request id in the stored form. */
export function withStoredRequestId(state: LockState, command: Command): Command {
  if (!namesRequest(command)) return command
  const requestId = storedRequestId(state, command)
  return requestId === command.requestId ? command : { ...command, requestId }
}

/** Returns the id of the record that the command names, or the id that a new record gets. */
export function storedRequestId(state: LockState, named: NamedRequest): RequestId {
  if (!isScoped(state, named)) return named.requestId
  if (named.kind !== 'cancelRequest' || named.by?.mayOperate === false) return ownRequestId(state, named)
  // An operator may mean a request of its own that has ended or not arrived, so another identity's grant is spared.
  const sparesGrants = state.version >= since.cancelSparesGrants && !mayBeAnyIdentity(named)
  return visibleRequestId(state, named, { sparesGrants })
}

/** Like `storedRequestId`, but falls back to another identity's request. If several have this id, the oldest is meant. */
export function visibleRequestId(
  state: LockState,
  named: CancelRequest & WithActor,
  { sparesGrants }: { readonly sparesGrants: boolean },
): RequestId {
  const { lock, requestId } = named
  if (!isScoped(state, named)) return requestId
  const own = ownRequestId(state, named)
  if (findRecord(state, named, own) !== null || !state.locks.has(lock)) return own
  const [oldest] = [requestId, ...Array.from(state.accounts.keys(), (each) => scopedRequestId(each, requestId))]
    .flatMap((id) => state.sessionless.get(id) ?? [])
    .filter((request) => request.lock.name === lock && (request.token === null || !sparesGrants))
    .sort((a, b) => a.sequence - b.sequence)
  return oldest?.id ?? own
}

/** Returns how many ids `storedRequestId` may look up, if it has to search all identities, and otherwise 0. */
export function idsSearched(state: LockState, command: Command): number {
  if (!namesRequest(command) || !isScoped(state, command)) return 0
  const identities = state.accounts.size
  if (command.kind === 'cancelRequest') return command.by?.mayOperate === false ? 0 : identities
  return mayBeAnyIdentity(command) ? identities * (1 + extraParts(command)) : 0
}

function namesRequest(command: Command): command is Command & NamedRequest {
  return command.kind === 'acquire' || command.kind === 'openSession' || command.kind === 'cancelRequest'
}

function isScoped({ version }: LockState, named: NamedRequest): boolean {
  return version >= since.scopedRequestIds && (named.kind === 'openSession' || named.session === null)
}

/**
 * A node that does not enforce permissions also serves callers that it does not know, so the first attempt may have had
 * any identity.
 */
function mayBeAnyIdentity({ by }: NamedRequest): boolean {
  return by === undefined || (by.identity === null && by.mayOperate)
}

function ownRequestId(state: LockState, named: NamedRequest): RequestId {
  const { requestId, by } = named
  if (by === undefined || by.identity === null)
    return named.kind !== 'cancelRequest' && mayBeAnyIdentity(named) ? anyRequestId(state, named) : requestId
  const scoped = scopedRequestId(by.identity, requestId)
  const unscoped = findRecord(state, named, requestId)
  // With `--access report`, other nodes may have no access file yet, and would not find a scoped record for a retry.
  const isReportMode = by.mayOperate && by.limit === null
  const prefersUnscoped = unscoped === null ? isReportMode : (unscoped.identity ?? by.identity) === by.identity
  return prefersUnscoped && findRecord(state, named, scoped) === null ? requestId : scoped
}

function anyRequestId(state: LockState, named: NamedRequest): RequestId {
  const { requestId } = named
  if (state.accounts.size === 0 || findRecord(state, named, requestId) !== null) return requestId
  const scoped = Array.from(state.accounts.keys(), (identity) => scopedRequestId(identity, requestId))
  return scoped.filter((id) => findRecord(state, named, id) !== null).sort()[0] ?? requestId
}

interface FoundRecord {
  readonly identity: string | null
}

/** A tombstone does not say whose request it was. */
const tombstone: FoundRecord = { identity: null }

/** Finds the live record or the tombstone with this stored id, or that of any part of its multi-lock request. */
function findRecord(state: LockState, named: NamedRequest, id: RequestId): FoundRecord | null {
  if (named.kind === 'openSession')
    return state.openings.get(id) ?? (findOpeningTombstone(state.tombstones, id) === null ? null : tombstone)
  const parts = extraParts(named)
  let found = findRequest(state, id)
  for (let index = 0; found === null && index < parts; index++) found = findRequest(state, partId(id, index))
  return found
}

/** A cancellation does not say how many locks its request has. */
function extraParts(named: NamedRequest): number {
  if (named.kind === 'cancelRequest') return multiLockLimits.locksPerRequestMax - 1
  return named.kind === 'acquire' ? (named.others?.length ?? 0) : 0
}

function findRequest({ sessionless, tombstones }: LockState, requestId: RequestId): FoundRecord | null {
  const live = sessionless.get(requestId)
  if (live !== undefined) return live.options
  return findRequestTombstone(tombstones, { session: null, requestId }) === null ? null : tombstone
}
